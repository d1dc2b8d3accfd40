//! Random joins, compared with what DuckDB finds in an export.
#![allow(clippy::unwrap_used, reason = "tests on a real process")]

use integration_tests::{GENEROUS, Server, duckdb};
use serde_json::{Value, json};
use skald_testkit::SeededRandom;

/// A minute before 2026-01-15T00:00:00Z.
const START: u64 = 1_768_435_140;
const SECONDS: u64 = 120;
const LINES_A_PUSH: u64 = 150;
const TABLE: &str = "CREATE TABLE lines AS SELECT file_row_number AS place, parsed['id']::INT AS id, parsed['second']::INT AS second, \
    nullif(parsed['a'], '') AS a, nullif(parsed['b'], '') AS b, parsed['kind'] AS kind \
    FROM read_parquet('export/part-000001.parquet', file_row_number = true)";

/// The same in both languages.
struct Text {
    logql: String,
    sql: String,
}

/// Many lines share their stream and time, and half of them one key.
fn push(server: &Server, random: &SeededRandom, first_id: u64) {
    let key = || [String::new(), "busy".to_owned(), "busy".to_owned(), format!("k{}", random.below(9))][random.below(4) as usize].clone();
    let entry = |id| {
        let second = random.below(SECONDS);
        let line = json!({"id": id, "second": second, "a": key(), "b": key(), "kind": random.below(3)});
        json!({"stream": {"app": random.below(3).to_string()}, "values": [[format!("{}000000000", START + second), line.to_string()]]})
    };
    server.push("fake", &json!({"streams": Vec::from_iter((first_id..first_id + LINES_A_PUSH).map(entry))}).to_string());
}

/// A source with its keys and window, and the partners of the line `l<depth>`.
fn partners(random: &SeededRandom, depth: u64) -> Text {
    let (own, theirs) = (format!("l{depth}"), format!("l{}", depth + 1));
    let (on, keys) = [("a", "$.a = #.a"), ("a=b", "$.a = #.b"), ("b, a", "$.a = #.a AND $.b = #.b")][random.below(3) as usize];
    let keys = keys.replace('$', &own).replace('#', &theirs);
    let [before, after] = [(); 2].map(|()| random.below(6).pow(2) as i64);
    let (window, earliest, latest) = match random.below(7) {
        0 | 1 => (format!("before {before}s"), -before, -1),
        2 | 3 => (format!("after {after}s"), 1, after),
        4 | 5 => (format!("before {before}s after {after}s"), -before, after),
        _ => (String::new(), -3600, 3600),
    };
    let kind = random.below(3);
    let mut source = format!("{{app=~`.+`}} | json | kind=`{kind}`");
    let mut sql = format!(
        "FROM lines {theirs} WHERE {theirs}.kind = '{kind}' AND {keys} AND {theirs}.second - {own}.second BETWEEN {earliest} AND {latest}"
    );
    if depth < 2 && random.below(3) == 0 {
        let (nested, not) = (partners(random, depth + 1), ["", "not"][random.below(2) as usize]);
        source += &format!(" | join {not} {}", nested.logql);
        sql += &format!(" AND {not} EXISTS ({})", nested.sql);
    }
    Text { logql: format!("({source}) on ({on}) {window}"), sql }
}

/// Gives each line's id, the number of its partners and the id of one.
fn join(random: &SeededRandom) -> Text {
    let Text { logql, sql } = partners(random, 0);
    let (first, choose) = [("first", "arg_min"), ("", "arg_max")][random.below(2) as usize];
    let (stage, condition) = match random.below(3) {
        0 => (format!("{logql} take {first} (partner=id) count n"), format!("EXISTS ({sql})")),
        1 => (format!("left {logql} take {first} (partner=id) count n"), "true".to_owned()),
        _ => (format!("not {logql}"), format!("NOT EXISTS ({sql})")),
    };
    let partner = format!("coalesce((SELECT {choose}(l1.id, l1.place) {sql}), 0)");
    Text {
        logql: format!("{{app=~`.+`}} | json | join {stage}"),
        sql: format!("SELECT id, (SELECT count(*) {sql}), {partner} FROM lines l0 WHERE {condition} ORDER BY id"),
    }
}

fn rows(labels: impl Iterator<Item = Value>) -> Vec<Value> {
    let numbers = |labels: Value| ["id", "n", "partner"].map(|name| labels[name].as_str().map_or(0, |text| text.parse::<u64>().unwrap()));
    let mut rows = Vec::from_iter(labels.map(numbers));
    rows.sort_unstable();
    rows.into_iter().map(|row| json!(row)).collect()
}

/// The parsed labels of each line, from one second to another.
fn exported(server: &Server, query: &str, seconds: [u64; 2]) -> Vec<Value> {
    let [start, end] = seconds.map(|second| (START + second).to_string());
    let answer = server.ask("/loki/api/v1/export", &[("query", query), ("start", &start), ("end", &end)]);
    let mut records: Vec<Value> = answer.text().lines().map(|line| serde_json::from_str(line).expect(line)).collect();
    assert_eq!(records.pop().unwrap()["status"], "success");
    records.into_iter().map(|mut record| record["parsed"].take()).collect()
}

#[test]
fn random_joins_equal_those_of_duckdb_however_the_range_is_cut() {
    let (server, random) = (Server::start(GENEROUS), SeededRandom::new(1));
    for round in 0..3 {
        server.flush();
        push(&server, &random, 1 + round * LINES_A_PUSH);
    }
    let out = format!("--out={}/export", server.path().display());
    server.cli(&["export", "{app=~`.+`} | json", "--from=2026-01-13", "--to=2026-01-17", "--format=parquet", &out]).ok();
    let joins = Vec::from_iter((0..skald_testkit::property(60).cases).map(|_| join(&random)));
    let statements = Vec::from_iter([TABLE.to_owned()].into_iter().chain(joins.iter().map(|join| join.sql.clone())));
    let answers = duckdb(server.path(), &statements);
    assert_eq!(answers[0], [json!([3 * LINES_A_PUSH])]);
    for (Text { logql, .. }, want) in joins.iter().zip(&answers[1..]) {
        let cut = 1 + random.below(SECONDS - 1);
        let lines = [[0, cut], [cut, SECONDS]].into_iter().flat_map(|seconds| exported(&server, logql, seconds));
        assert_eq!(rows(lines), *want, "{logql}, cut at {cut}");
        let query = format!("sum by (id, n, partner) (count_over_time({logql} [1h])) == 1");
        let answer = server.ask("/loki/api/v1/query", &[("query", &query), ("time", &(START + SECONDS).to_string())]).json();
        assert_eq!(rows(answer["data"]["result"].as_array().unwrap().iter().map(|series| series["metric"].clone())), *want, "{query}");
    }
}
