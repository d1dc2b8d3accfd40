use super::*;
use crate::delivery::config::{ClientConfig, HiddenUrl};
use skald_config::{ByteSize, LogLevel};
use skald_runtime::StdDisk;
use skald_testkit::SimDisk;
use std::path::Path;

fn flags(line: &str) -> Flags {
    Flags::parse(line.split_whitespace().map(str::to_owned)).expect("the flags are known")
}

fn unset(_: &str) -> Option<String> {
    None
}

/// The files of one folder, with their text.
fn files(folder: &str) -> Vec<(String, String)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/configs").join(folder);
    let disk: &dyn skald_model::seam::Disk = &StdDisk;
    let names = disk.list(&folder).expect("the folder is there").into_iter().map(|entry| entry.name);
    let files = names.map(|name| {
        let text = disk.read(&folder.join(&name)).expect("the file is there");
        (name, String::from_utf8(text).expect("it is text"))
    });
    files.collect()
}

fn load_text(line: &str, text: &str) -> Result<LoadedConfig, ConfigError> {
    let disk = SimDisk::new();
    disk.plant(Path::new("agent.yaml"), text.as_bytes());
    load(&flags(&format!("-config.file=agent.yaml {line}")), &*disk, &unset)
}

fn taken(line: &str, text: &str) -> Config {
    load_text(line, text).unwrap_or_else(|error| panic!("{error}\n{text}")).config
}

#[test]
fn configurations_of_promtail_are_taken() {
    let files = files("taken");
    assert!(files.len() >= 7);
    for (name, text) in files {
        let loaded = load_text("", &text).unwrap_or_else(|error| panic!("{name}: {error}"));
        let odd: Vec<_> = loaded.warnings.iter().filter(|warning| !warning.message.starts_with("without effect here: ")).collect();
        assert!(odd.is_empty(), "{name}: {odd:?}");
        let again = taken("", &loaded.config.render().replace("<secret>", "hunter2"));
        assert_eq!(again.render(), loaded.config.render(), "{name} printed and read again");
        assert!(!loaded.config.render().contains("hunter2"), "{name} prints a secret");
    }
}

#[test]
fn what_is_wrong_is_told_with_its_place() {
    let files = files("refused");
    assert!(files.len() >= 10);
    for (name, text) in files {
        let error = load_text("", &text).map(|loaded| loaded.config).expect_err(&name).to_string();
        let want = text.lines().filter_map(|line| line.strip_prefix("# want: "));
        let place = |want: &str| if want.starts_with(|c: char| c.is_ascii_digit()) { "agent.yaml:" } else { "agent.yaml: " };
        let want: Vec<String> = want.map(|want| format!("{}{want}", place(want))).collect();
        assert_eq!(error.lines().collect::<Vec<_>>(), want, "{name}");
    }
}

#[test]
fn blocks_without_values_have_their_defaults() {
    let text = files("taken").into_iter().find(|(name, _)| name == "kubernetes.yaml").expect("it is there").1;
    let config = taken("", &text);
    assert_eq!((config.limits_config, config.target_config), (LimitsConfig::default(), TargetConfig::default()));
    assert_eq!(config.server.http_listen_port, 3101);
    assert_eq!(config.spool.dir, "/run/promtail/spool");
}

#[test]
fn flags_stand_above_the_file() {
    let text =
        "server: {http_listen_port: 1, log_level: warn}\nclients: [{url: 'http://a/push', external_labels: {x: file}}]\nwal: {dir: /w}";
    let line = "-server.http-listen-port=2 -client.url=http://b/push -client.batch-size-bytes=7 -client.external-labels=x=flag,y=2 -spool.max-size=1kb";
    let config = taken(line, text);
    assert_eq!((config.server.http_listen_port, config.server.log_level), (2, LogLevel::Warn));
    let labels = |at: usize| config.clients[at].external_labels.0.iter().map(|(n, v)| format!("{n}={v}")).collect::<Vec<_>>().join(",");
    assert_eq!((labels(0), labels(1)), ("x=file,y=2".to_owned(), "x=flag,y=2".to_owned()));
    assert_eq!(config.clients[1].url, HiddenUrl("http://b/push".to_owned()));
    assert_eq!(config.clients[1].batchsize, ByteSize(7));
    assert_eq!(config.spool, SpoolConfig { dir: "/w".to_owned(), max_size: ByteSize(1024) });
}

#[test]
fn the_block_client_and_its_flags_are_one_client() {
    #[track_caller]
    fn check(line: &str, text: &str, want: &[&str], warnings: usize) {
        let loaded = load_text(line, text).unwrap_or_else(|error| panic!("{error}\n{text}"));
        let shown = |client: &ClientConfig| format!("{} {} {}", client.url, client.tenant_id, client.batchsize.0);
        assert_eq!(loaded.config.clients.iter().map(shown).collect::<Vec<_>>(), want, "{line}\n{text}");
        assert_eq!(loaded.warnings.len(), warnings, "{:?}", loaded.warnings);
    }
    let whole = "client: {url: 'http://a/', tenant_id: file, batchsize: 5}";
    check("", whole, &["http://a/ file 5"], 0);
    check("-client.url=http://b/", whole, &["http://b/ file 5"], 0);
    check("-client.tenant-id=flag -client.max-retries=3", whole, &["http://a/ flag 5"], 0);
    check("-client.url=http://b/", "client: {batchsize: 5}", &["http://b/  5"], 0);
    let list = "clients: [{url: 'http://a/', batchsize: 5}]";
    check("-client.url=http://b/ -client.batch-size-bytes=6", list, &["http://a/  5", "http://b/  6"], 0);
    check("-client.tenant-id=flag", list, &["http://a/  5"], 1);
    check("", &format!("{list}\nclient: {{batchsize: 6}}"), &["http://a/  5"], 1);
    let refused = load_text("", "\nclient: {batchsize: 5}").map(|_| ()).expect_err("it has no url").to_string();
    assert_eq!(refused, "agent.yaml:2:9: client: url is missing");
}

#[test]
fn the_flags_for_a_token_and_a_ca_mean_what_their_keys_do() {
    let line = "-client.url=https://a/ -client.bearer-token-file=/token -client.ca-file /ca.crt";
    let want = taken("", "clients: [{url: 'https://a/', bearer_token_file: /token, tls_config: {ca_file: /ca.crt}}]").clients;
    assert_eq!(load(&flags(&format!("-kubernetes {line}")), &*SimDisk::new(), &unset).expect("it is complete").config.clients, want);
    assert_eq!(taken(line, "client: {bearer_token: old, tls_config: {ca: old}}").clients, want);
    let refused = load_text(line, "client: {basic_auth: {username: a}}").map(|_| ()).expect_err("there are two credentials");
    assert!(refused.to_string().contains("at most one of basic_auth"), "{refused}");
}

#[test]
fn what_has_no_effect_is_taken_and_told() {
    #[track_caller]
    fn check(line: &str, server: &str, want: Option<&str>) {
        let loaded =
            load_text(line, &format!("clients: [{{url: 'http://a/'}}]\nserver: {server}")).unwrap_or_else(|error| panic!("{error}"));
        let want = want.map(|keys| format!("agent.yaml: without effect here: {keys}"));
        assert_eq!(loaded.warnings.iter().map(ToString::to_string).collect::<Vec<_>>(), Vec::from_iter(want), "{line} {server}");
    }
    check("-server.http-listen-port=1", "{log_level: debug, grpc_listen_port: 0, http_server_idle_timeout: 1m}", None);
    check(
        "",
        "{tls_min_version: VersionTLS13, grpc_listen_port: 9095, log_request_headers: true}",
        Some("server.log_request_headers, server.tls_min_version"),
    );
    let flags = "-server.tls-min-version=VersionTLS13 -server.profiling_enabled -server.log-source-ips-enabled";
    check(flags, "{}", Some("server.profiling_enabled, -server.tls-min-version, -server.log-source-ips-enabled"));
}

#[test]
fn a_file_is_read_as_it_was_saved() {
    let comments = "  # why\r\n".repeat(5000);
    let text = format!(
        "clients: [{{url: 'http://a/push'}}]\r\nscrape_configs:\r\n{comments}  - job_name: caf\u{e9}\r\n    static_configs: [{{}}]"
    );
    let utf16 = |mark: &str| format!("{mark}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    for bytes in [text.clone().into_bytes(), format!("\u{feff}{text}").into_bytes(), utf16(""), utf16("\u{feff}")] {
        let disk = SimDisk::new();
        disk.plant(Path::new("a.yaml"), &bytes);
        let loaded = load(&flags("-config.file=a.yaml"), &*disk, &unset).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(loaded.config.scrape_configs[0].job_name, "caf\u{e9}");
    }
    let disk = SimDisk::new();
    disk.plant(Path::new("a.yaml"), b"clients: []\n# caf\xe9\n");
    let refused = load(&flags("-config.file=a.yaml"), &*disk, &unset).map(|_| ()).expect_err("it is in Latin-1").to_string();
    assert_eq!(refused, "a.yaml:2:6: byte 0xe9 is not UTF-8; save the file as UTF-8");
}

#[test]
fn one_anchor_serves_many_scrape_configs() {
    let mut text = "clients: [{url: 'http://a/push'}]\nscrape_configs:\n".to_owned();
    for number in 0..1500 {
        let stages = if number == 0 { "&stages [{decolorize: {}}]" } else { "*stages" };
        text += &format!("  - {{job_name: j{number}, static_configs: [{{}}], pipeline_stages: {stages}}}\n");
    }
    assert_eq!(taken("", &text).scrape_configs.len(), 1500);
}

#[test]
fn a_stage_that_replaces_nothing_is_told() {
    let text = "clients: [{url: 'http://a/push'}]\nscrape_configs:\n  - {job_name: a, static_configs: [{}], pipeline_stages: [{replace: {expression: a}}]}\n";
    let warnings: Vec<String> = load_text("", text).expect("it can be read").warnings.iter().map(ToString::to_string).collect();
    assert_eq!(warnings.len(), 1);
    assert!(warnings[0].starts_with("agent.yaml:3:5: scrape config \"a\": pipeline_stages: stage 1 (replace): "), "{warnings:?}");
}

#[test]
fn the_first_file_that_is_there_is_taken() {
    let disk = SimDisk::new();
    disk.plant(Path::new("b.yaml"), b"clients: [{url: 'http://${HOST:-h}/push'}]");
    let variable = |name: &str| (name == "HOST").then(|| "loki".to_owned());
    let loaded = load(&flags("-config.file=a.yaml,b.yaml -config.expand-env"), &*disk, &variable).expect("b is there");
    assert_eq!((loaded.file.as_str(), &loaded.config.clients[0].url), ("b.yaml", &HiddenUrl("http://loki/push".to_owned())));
    let refused = |line: &str| load(&flags(line), &*disk, &unset).map(|_| ()).expect_err(line).to_string();
    assert_eq!(refused("-config.file=a.yaml,c.yaml"), "no configuration file at a.yaml or c.yaml");
    assert_eq!(refused(""), "no configuration: give -config.file=<path>, or -kubernetes with -client.url");
    disk.plant(Path::new("c.yaml"), b"a: 1\nb: ${X");
    assert_eq!(refused("-config.file=c.yaml -config.expand-env"), "c.yaml:2:1: \"${\" without \"}\" on its line");
}

#[test]
fn a_source_beside_another_is_ignored_with_a_warning() {
    let text = "clients: [{url: 'http://a/push'}]\nscrape_configs:\n  - job_name: a\n    journal: {}\n    kafka: {x: 1}\n    static_configs: [{}]\n";
    let loaded = load_text("", text).expect("it can be read");
    assert!(matches!(loaded.config.scrape_configs[0].source, SourceConfig::Files(_)));
    let warnings: Vec<String> = loaded.warnings.iter().map(ToString::to_string).collect();
    let warning =
        |what| format!("agent.yaml:3:5: scrape config \"a\": {what} is ignored beside static_configs; give it a scrape config of its own");
    assert_eq!(warnings, [warning("journal"), warning("kafka")]);
}

#[test]
fn the_built_in_configuration_of_kubernetes_needs_only_a_server() {
    let disk = SimDisk::new();
    let loaded = load(&flags("-kubernetes -client.url=http://loki-gateway/loki/api/v1/push"), &*disk, &unset).expect("it is complete");
    assert_eq!(loaded.warnings, []);
    assert_eq!(loaded.config.scrape_configs.len(), 1);
    assert_eq!(loaded.config.server.http_listen_port, 3101);
    let refused = load(&flags("-kubernetes"), &*disk, &unset).map(|_| ()).expect_err("there is no server").to_string();
    assert_eq!(refused, "-kubernetes: no client: give clients with an url, or -client.url");
}
