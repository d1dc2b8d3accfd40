//! What people and Grafana ask about the fleet, in each server's language.

use crate::question::{Kind, Question};
use skald_testkit::fleet::{LINE_TRACE, METADATA_TRACE, REQUEST_ID};

/// How far the answers to a question must agree.
#[derive(Clone, Copy)]
pub enum Agreement {
    /// Skald's are always the same, and that of VictoriaLogs has as many lines or the same values.
    All,
    /// Skald's are always the same. VictoriaLogs cuts time or matches text in another way.
    Skald,
    /// All have the same values, but a tie may go to any series.
    Values,
    /// They come from samples or estimates, and are not compared.
    Estimate,
}

pub fn questions() -> Vec<(Question, Agreement)> {
    let with_ids =
        |text: &str| text.replace("LINE_TRACE", LINE_TRACE).replace("METADATA_TRACE", METADATA_TRACE).replace("REQUEST_ID", REQUEST_ID);
    let question = |&(name, kind, agreement, logql, logsql): &(_, _, _, &str, &str)| {
        (Question { name, kind, logql: with_ids(logql), logsql: (!logsql.is_empty()).then(|| with_ids(logsql)) }, agreement)
    };
    QUESTIONS.iter().map(question).collect()
}

/// Name, kind, agreement, LogQL, and LogsQL if it has such a question.
#[rustfmt::skip]
const QUESTIONS: &[(&str, Kind, Agreement, &str, &str)] = &[
    ("explore: last 1000 lines of a namespace", Kind::RecentLines(1000), Agreement::All,
        r#"{namespace="team-1"}"#,
        r#"{namespace="team-1"}"#),
    ("explore: volume by level", Kind::Steps(60), Agreement::Skald,
        r#"sum by (level, detected_level) (count_over_time({namespace="team-1"} | drop __error__ [1m]))"#,
        r#"{namespace="team-1"} | stats by (_time:1m, level) count() n"#),
    ("trace id in any line", Kind::Lines(100), Agreement::All,
        r#"{cluster="prod"} |= "LINE_TRACE""#,
        r#"{cluster="prod"} trace_id:="LINE_TRACE""#),
    ("trace id in any metadata", Kind::Lines(100), Agreement::All,
        r#"{cluster="prod"} | trace_id="METADATA_TRACE""#,
        r#"{cluster="prod"} trace_id:="METADATA_TRACE""#),
    ("a word in any case, last 1000", Kind::Lines(1000), Agreement::Skald,
        r#"{namespace="team-1"} |~ "(?i)timeout""#,
        r#"{namespace="team-1"} (i(timeout) or error:i(timeout) or err:i(timeout))"#),
    ("json: one user's lines", Kind::Lines(1000), Agreement::All,
        r#"{app="checkout"} | json | user_id="u12345""#,
        r#"{app="checkout"} user_id:="u12345""#),
    ("json: errors by message", Kind::Instant, Agreement::All,
        r#"sum by (msg) (count_over_time({app="checkout"} | json | level="error" [24h]))"#,
        r#"{app="checkout"} level:=error | stats by (_msg) count() n"#),
    ("json in any order: 5xx by upstream", Kind::Steps(300), Agreement::Skald,
        r#"sum by (upstream_cluster) (count_over_time({app="envoy"} | json | response_code >= 500 [5m]))"#,
        r#"{app="envoy"} response_code:>=500 | stats by (_time:5m, upstream_cluster) count() n"#),
    ("nested json: p95 by method", Kind::Steps(300), Agreement::Skald,
        r#"quantile_over_time(0.95, {app="storefront"} | json | unwrap responseTime [5m]) by (req_method)"#,
        r#"{app="storefront"} | stats by (_time:5m, req.method) quantile(0.95, responseTime) n"#),
    ("json: distinct users", Kind::Instant, Agreement::All,
        r#"count(sum by (user_id) (count_over_time({app="checkout"} | json | user_id != "" [24h])))"#,
        r#"{app="checkout"} | stats count_uniq(user_id) n"#),
    ("pattern: requests by status", Kind::Steps(300), Agreement::Skald,
        r#"sum by (status) (count_over_time({app="ingress-nginx"} | pattern `<_> - - <_> "<_>" <status> <_>` [5m]))"#,
        r#"{app="ingress-nginx"} | extract 'HTTP/2.0" <status> ' | stats by (_time:5m, status) count() n"#),
    ("pattern: top 10 clients", Kind::Instant, Agreement::Values,
        r#"topk(10, sum by (ip) (count_over_time({app="ingress-nginx"} | pattern `<ip> <_>` [24h])))"#,
        r#"{app="ingress-nginx"} | extract '<ip> ' | stats by (ip) count() n | sort by (n desc) limit 10"#),
    ("metadata: 500s by route", Kind::Steps(300), Agreement::Skald,
        r#"sum by (http_route) (count_over_time({app="orders"} | http_response_status_code="500" [5m]))"#,
        r#"{app="orders"} http_response_status_code:=500 | stats by (_time:5m, http_route) count() n"#),
    ("metadata: mean duration", Kind::Steps(300), Agreement::Skald,
        r#"avg_over_time({app="orders"} | duration_ms != "" | unwrap duration_ms [5m]) by (app)"#,
        r#"{app="orders"} duration_ms:* | stats by (_time:5m, app) avg(duration_ms) n"#),
    ("logfmt: warnings by caller", Kind::Instant, Agreement::All,
        r#"sum by (caller) (count_over_time({app="scheduler"} | logfmt | level="warn" [24h]))"#,
        r#"{app="scheduler"} "level=warn" | unpack_logfmt fields (caller) | stats by (caller) count() n"#),
    ("all lines", Kind::Instant, Agreement::All,
        r#"sum(count_over_time({cluster="prod"}[24h]))"#,
        r#"{cluster="prod"} | count() n"#),
    ("lines by namespace", Kind::Steps(300), Agreement::Skald,
        r#"sum by (namespace) (count_over_time({cluster="prod"}[5m]))"#,
        r#"{cluster="prod"} | stats by (_time:5m, namespace) count() n"#),
    ("request id in one service's lines", Kind::Lines(100), Agreement::All,
        r#"{app="envoy"} |= "REQUEST_ID""#,
        r#"{app="envoy"} request_id:="REQUEST_ID""#),
    ("an id that is nowhere", Kind::Lines(100), Agreement::All,
        r#"{cluster="prod"} |= "c41d7e90b3a65f28d0e4197ab8c3526f""#,
        r#"{cluster="prod"} trace_id:="c41d7e90b3a65f28d0e4197ab8c3526f""#),
    ("a phrase, counted by pod", Kind::Instant, Agreement::All,
        r#"sum by (pod) (count_over_time({app="postgres"} |= "FROM carts" [24h]))"#,
        r#"{app="postgres"} "FROM carts" | stats by (pod) count() n"#),
    ("json: slow lines, last 100", Kind::Lines(100), Agreement::All,
        r#"{app="checkout"} | json | duration_ms > 2500"#,
        r#"{app="checkout"} duration_ms:>2500"#),
    ("json with dotted keys: errors by logger", Kind::Instant, Agreement::All,
        r#"sum by (log_logger) (count_over_time({app="billing"} | json | log_level="ERROR" [24h]))"#,
        r#"{app="billing"} log.level:=ERROR | stats by (log.logger) count() n"#),
    ("json in any order: bytes by method", Kind::Instant, Agreement::All,
        r#"sum by (method) (sum_over_time({app="envoy"} | json | unwrap bytes_sent [24h]))"#,
        r#"{app="envoy"} | stats by (method) sum(bytes_sent) n"#),
    ("nested json: requests by status", Kind::Instant, Agreement::All,
        r#"sum by (res_statusCode) (count_over_time({app="storefront"} | json [24h]))"#,
        r#"{app="storefront"} | stats by (res.statusCode) count() n"#),
    ("metadata: one user's entries", Kind::Lines(1000), Agreement::All,
        r#"{app="orders"} | user_id="u10300""#,
        r#"{app="orders"} user_id:="u10300""#),
    ("metadata: errors by service", Kind::Instant, Agreement::All,
        r#"sum by (app) (count_over_time({cluster="prod"} | severity_text="ERROR" [24h]))"#,
        r#"{cluster="prod"} severity_text:=ERROR | stats by (app) count() n"#),
    ("logfmt: longest duration by level", Kind::Steps(300), Agreement::Skald,
        r#"max_over_time({app="scheduler"} | logfmt | duration_ms != "" | unwrap duration_ms [5m]) by (level)"#,
        r#"{app="scheduler"} duration_ms | unpack_logfmt fields (level, duration_ms) | stats by (_time:5m, level) max(duration_ms) n"#),
    ("regexp: calls by resource", Kind::Instant, Agreement::All,
        r#"sum by (resource) (count_over_time({app="kube-apiserver"} | regexp `resource="(?P<resource>[a-z]+)"` [24h]))"#,
        r#"{app="kube-apiserver"} | extract_regexp 'resource="(?P<resource>[a-z]+)"' | stats by (resource) count() n"#),
    ("drilldown: fields", Kind::Route("detected_fields"), Agreement::Estimate,
        r#"{app="checkout"}"#,
        r#"{app="checkout"} | field_names"#),
    ("drilldown: patterns", Kind::Route("patterns"), Agreement::Estimate,
        r#"{app="ingress-nginx"}"#,
        ""),
    ("drilldown: volume", Kind::Route("index/volume"), Agreement::Estimate,
        r#"{app=~".+"}"#,
        ""),
];
