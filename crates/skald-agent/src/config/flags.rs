//! Parses Go-style flags: one or two dashes, `-a=b` or `-a b`, and `-x` or `-x=true` for switches.

use super::blocks::ServerTlsConfig;
use super::settings::{Period, check_label_name};
use super::{Config, ConfigError};
use serde::de::IntoDeserializer;
use skald_config::{ByteSize, nearest};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::str::FromStr;

/// The parsed command line.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Flags {
    /// Configuration files. The first that exists is used.
    pub files: Vec<PathBuf>,
    /// Whether to expand environment variables in the file.
    pub expand_env: bool,
    /// Whether to use the built-in Kubernetes configuration instead of a file.
    pub kubernetes: bool,
    /// Validate the configuration and exit.
    pub check_syntax: bool,
    /// Print entries instead of sending them.
    pub dry_run: bool,
    /// Show what each stage does to each entry.
    pub inspect: bool,
    /// Read lines from standard input.
    pub stdin: bool,
    /// Print the version and exit.
    pub version: bool,
    /// Print the flags and exit.
    pub help: bool,
    /// Print the effective configuration to standard error.
    pub print_config: bool,
    /// Log the effective configuration in reverse order.
    pub log_config: bool,
    /// Flags that were given but have no effect.
    pub(super) without_effect: Vec<&'static str>,
    /// Overrides for settings in the file, in command-line order.
    pub(super) settings: Vec<(&'static Setting, String)>,
    /// Overrides for the `client` block.
    pub client: ClientFlags,
}

/// The `-client.…` flags, which override the `client` block.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ClientFlags {
    /// `-client.url`
    pub url: Option<String>,
    /// `-client.bearer-token-file`
    pub bearer_token_file: Option<String>,
    /// `-client.ca-file`
    pub ca_file: Option<String>,
    /// `-client.tenant-id`
    pub tenant_id: Option<String>,
    /// `-client.batch-wait`
    pub batch_wait: Option<Period>,
    /// `-client.batch-size-bytes`
    pub batch_size: Option<ByteSize>,
    /// `-client.timeout`
    pub timeout: Option<Period>,
    /// `-client.min-backoff`
    pub min_backoff: Option<Period>,
    /// `-client.max-backoff`
    pub max_backoff: Option<Period>,
    /// `-client.max-retries`
    pub max_retries: Option<u32>,
    /// `-client.drop-rate-limited-batches`
    pub drop_rate_limited_batches: Option<bool>,
    /// `-client.external-labels`, for every client.
    pub external_labels: BTreeMap<String, String>,
}

/// A flag that overrides a setting in the file.
pub(super) struct Setting {
    name: &'static str,
    switch: bool,
    about: &'static str,
    set: fn(&mut Config, &str) -> Result<(), String>,
}

impl PartialEq for Setting {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl std::fmt::Debug for Setting {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}

/// A flag of the process itself or of the client.
struct ProcessFlag {
    name: &'static str,
    switch: bool,
    about: &'static str,
    set: fn(&mut Flags, &str) -> Result<(), String>,
}

const fn own(name: &'static str, about: &'static str, set: fn(&mut Flags, &str) -> Result<(), String>) -> ProcessFlag {
    ProcessFlag { name, switch: false, about, set }
}

const fn own_switch(name: &'static str, about: &'static str, set: fn(&mut Flags, &str) -> Result<(), String>) -> ProcessFlag {
    ProcessFlag { name, switch: true, about, set }
}

const fn setting(name: &'static str, about: &'static str, set: fn(&mut Config, &str) -> Result<(), String>) -> Setting {
    Setting { name, switch: false, about, set }
}

const fn switch(name: &'static str, about: &'static str, set: fn(&mut Config, &str) -> Result<(), String>) -> Setting {
    Setting { name, switch: true, about, set }
}

static OWN: &[ProcessFlag] = &[
    own("config.file", "configuration file; with a comma-separated list, the first that exists", |f, v| {
        f.files = v.split(',').map(str::trim).filter(|path| !path.is_empty()).map(PathBuf::from).collect();
        Ok(())
    }),
    own_switch("config.expand-env", "expand environment variables in the file: ${VAR}, ${VAR:-default}", |f, v| {
        put_switch(&mut f.expand_env, v)
    }),
    own_switch("kubernetes", "use the built-in configuration for a Kubernetes node; needs -client.url", |f, v| {
        put_switch(&mut f.kubernetes, v)
    }),
    own_switch("check-syntax", "validate the configuration and exit", |f, v| put_switch(&mut f.check_syntax, v)),
    own_switch("dry-run", "print entries instead of sending them; do not save positions", |f, v| put_switch(&mut f.dry_run, v)),
    own_switch("inspect", "show on standard error what each stage does to each entry", |f, v| put_switch(&mut f.inspect, v)),
    own_switch("stdin", "read lines from standard input", |f, v| put_switch(&mut f.stdin, v)),
    own_switch("version", "print the version and exit", |f, v| put_switch(&mut f.version, v)),
    own_switch("help", "print this help and exit", |f, v| put_switch(&mut f.help, v)),
    own_switch("h", "print this help and exit", |f, v| put_switch(&mut f.help, v)),
    own_switch("print-config-stderr", "print the effective configuration to standard error", |f, v| put_switch(&mut f.print_config, v)),
    own_switch("log-config-reverse-order", "log the effective configuration in reverse order", |f, v| put_switch(&mut f.log_config, v)),
    own("client.url", "push URL; overrides the `client` block, or adds a client to `clients`", |f, v| put_some(&mut f.client.url, v)),
    own("client.bearer-token-file", "file with the token to send; read for each push", |f, v| put_path(&mut f.client.bearer_token_file, v)),
    own("client.ca-file", "file with the CAs to trust instead of the system's", |f, v| put_path(&mut f.client.ca_file, v)),
    own("client.tenant-id", "tenant to push to", |f, v| put_some(&mut f.client.tenant_id, v)),
    own("client.batch-wait", "maximum wait before sending a batch", |f, v| put_some(&mut f.client.batch_wait, v)),
    own("client.batch-size-bytes", "maximum batch size", |f, v| put_some(&mut f.client.batch_size, v)),
    own("client.timeout", "request timeout", |f, v| put_some(&mut f.client.timeout, v)),
    own("client.min-backoff", "minimum delay between retries", |f, v| put_some(&mut f.client.min_backoff, v)),
    own("client.max-backoff", "maximum delay between retries", |f, v| put_some(&mut f.client.max_backoff, v)),
    own("client.max-retries", "maximum retries per batch; 0 is no limit", |f, v| put_some(&mut f.client.max_retries, v)),
    own_switch("client.drop-rate-limited-batches", "drop batches that a server answers with 429", |f, v| {
        put_switch(f.client.drop_rate_limited_batches.get_or_insert_default(), v)
    }),
    own("client.external-labels", "labels for every client, unless the file sets the same name: a=1,b=2", |f, v| {
        for pair in v.split(',').filter(|pair| !pair.trim().is_empty()) {
            let (name, value) = pair.split_once('=').ok_or_else(|| format!("\"{pair}\" is not name=value"))?;
            check_label_name(name.trim())?;
            f.client.external_labels.insert(name.trim().to_owned(), value.trim().to_owned());
        }
        Ok(())
    }),
];

static SETTINGS: &[Setting] = &[
    setting("spool.dir", "directory for undelivered batches", |c, v| put(&mut c.spool.dir, v)),
    setting("spool.max-size", "maximum size of the spool", |c, v| put::<ByteSize>(&mut c.spool.max_size, v)),
    setting("positions.file", "file that stores the position of each source", |c, v| put(&mut c.positions.filename, v)),
    setting("positions.sync-period", "how often positions are saved", |c, v| put(&mut c.positions.sync_period, v)),
    switch("positions.ignore-invalid-yaml", "treat an invalid positions file as empty", |c, v| {
        put_switch(&mut c.positions.ignore_invalid_yaml, v)
    }),
    setting("target.sync-period", "how often globs are rescanned", |c, v| put(&mut c.target_config.sync_period, v)),
    setting("file-watch.min_poll_frequency", "shortest interval for polling files", |c, v| {
        put(&mut c.global.file_watch_config.min_poll_frequency, v)
    }),
    setting("file-watch.max_poll_frequency", "longest interval for polling idle files", |c, v| {
        put(&mut c.global.file_watch_config.max_poll_frequency, v)
    }),
    switch("limit.readline-rate-enabled", "enable the line rate limit", |c, v| put_switch(&mut c.limits_config.readline_rate_enabled, v)),
    setting("limit.readline-rate", "lines per second", |c, v| put(&mut c.limits_config.readline_rate, v)),
    setting("limit.readline-burst", "burst size in lines", |c, v| put(&mut c.limits_config.readline_burst, v)),
    switch("limit.readline-rate-drop", "drop lines over the limit instead of waiting", |c, v| {
        put_switch(&mut c.limits_config.readline_rate_drop, v)
    }),
    setting("max-streams", "maximum streams per batch; 0 is no limit", |c, v| put(&mut c.limits_config.max_streams, v)),
    setting("max-line-size", "maximum line size; 0 is no limit", |c, v| put::<ByteSize>(&mut c.limits_config.max_line_size, v)),
    switch("max-line-size-truncate", "truncate longer lines instead of dropping them", |c, v| {
        put_switch(&mut c.limits_config.max_line_size_truncate, v)
    }),
    setting("log.level", "debug, info, warn or error", |c, v| put_word(&mut c.server.log_level, v)),
    setting("log.format", "logfmt or json", |c, v| put_word(&mut c.server.log_format, v)),
    switch("server.disable", "disable the HTTP server", |c, v| put_switch(&mut c.server.disable, v)),
    setting("server.http-listen-address", "HTTP listen address", |c, v| put(&mut c.server.http_listen_address, v)),
    setting("server.http-listen-port", "HTTP port; 0 picks a free one", |c, v| put(&mut c.server.http_listen_port, v)),
    setting("server.http-conn-limit", "maximum HTTP connections", |c, v| put(&mut c.server.http_listen_conn_limit, v)),
    setting("server.path-prefix", "prefix for all HTTP routes", |c, v| put(&mut c.server.http_path_prefix, v)),
    setting("server.external-url", "external URL of the agent", |c, v| put(&mut c.server.external_url, v)),
    switch("server.register-instrumentation", "serve /metrics", |c, v| put_switch(&mut c.server.register_instrumentation, v)),
    switch("server.health-check-target", "ready only with an active target", |c, v| put_switch(&mut c.server.health_check_target, v)),
    switch("server.enable-runtime-reload", "reload the configuration on /reload", |c, v| {
        put_switch(&mut c.server.enable_runtime_reload, v)
    }),
    switch("server.profiling_enabled", "no effect", |c, v| put_switch(&mut c.server.profiling_enabled, v)),
    setting("server.graceful-shutdown-timeout", "shutdown timeout", |c, v| put(&mut c.server.graceful_shutdown_timeout, v)),
    setting("server.http-read-timeout", "timeout for reading a request", |c, v| put(&mut c.server.http_server_read_timeout, v)),
    setting("server.http-read-header-timeout", "timeout for reading request headers", |c, v| {
        put(&mut c.server.http_server_read_header_timeout, v)
    }),
    setting("server.http-write-timeout", "timeout for writing a response", |c, v| put(&mut c.server.http_server_write_timeout, v)),
    setting("server.http-idle-timeout", "timeout for idle connections", |c, v| put(&mut c.server.http_server_idle_timeout, v)),
    setting("server.http-tls-cert-path", "TLS certificate file", |c, v| put_some(&mut tls(c).cert_file, v)),
    setting("server.http-tls-key-path", "TLS private key file", |c, v| put_some(&mut tls(c).key_file, v)),
    setting("server.http-tls-ca-path", "CA of client certificates", |c, v| put_some(&mut tls(c).client_ca_file, v)),
    setting("server.http-tls-client-auth", "client certificate policy", |c, v| put_some(&mut tls(c).client_auth_type, v)),
    setting("server.grpc-listen-address", "no effect", |c, v| put(&mut c.server.grpc_listen_address, v)),
    setting("server.grpc-listen-port", "no effect", |c, v| put(&mut c.server.grpc_listen_port, v)),
];

/// Promtail flags that are accepted but ignored. A trailing `=` marks a switch.
const WITHOUT_EFFECT: &[&str] = &[
    "client.stream-lag-labels",
    "tracing.enabled=",
    "server.http-listen-network",
    "server.grpc-listen-network",
    "server.grpc-conn-limit",
    "server.grpc-collect-max-streams-by-conn=",
    "server.grpc-max-recv-msg-size-bytes",
    "server.grpc-max-send-msg-size-bytes",
    "server.grpc-max-concurrent-streams",
    "server.grpc.keepalive.max-connection-idle",
    "server.grpc.keepalive.max-connection-age",
    "server.grpc.keepalive.max-connection-age-grace",
    "server.grpc.keepalive.time",
    "server.grpc.keepalive.timeout",
    "server.grpc.keepalive.min-time-between-pings",
    "server.grpc.keepalive.ping-without-stream-allowed=",
    "server.grpc.num-workers",
    "server.grpc.stats-tracking-enabled=",
    "server.grpc.recv-buffer-pools-enabled=",
    "server.grpc.read-buffer-size-bytes",
    "server.grpc.write-buffer-size-bytes",
    "server.grpc-tls-cert-path",
    "server.grpc-tls-key-path",
    "server.grpc-tls-ca-path",
    "server.grpc-tls-client-auth",
    "server.tls-cipher-suites",
    "server.tls-min-version",
    "server.proxy-protocol-enabled=",
    "server.log-source-ips-enabled=",
    "server.log-source-ips-full=",
    "server.log-source-ips-header",
    "server.log-source-ips-regex",
    "server.log-request-headers=",
    "server.log-request-headers-exclude-list",
    "server.log-request-at-info-level-enabled=",
    "server.report-grpc-codes-in-instrumentation-label-enabled=",
    "server.http-log-closed-connections-without-response-enabled=",
    "server.trace-request-headers=",
    "server.trace-request-headers-exclude-list",
    "server.create-new-traces=",
    "server.enable-open-metrics-text-created-samples=",
    "server.throughput.latency-cutoff",
    "server.throughput.unit",
    "server.cluster-validation.label",
    "server.cluster-validation.additional-labels",
    "server.cluster-validation.grpc.enabled=",
    "server.cluster-validation.grpc.soft-validation=",
    "server.cluster-validation.http.enabled=",
    "server.cluster-validation.http.soft-validation=",
    "server.cluster-validation.http.excluded-paths",
    "server.cluster-validation.http.excluded-user-agents",
];

impl Flags {
    /// Parses the arguments after the program name.
    ///
    /// # Errors
    /// [`ConfigError::Usage`] for an unknown flag, a missing or invalid value, or a positional argument.
    pub fn parse(arguments: impl IntoIterator<Item = String>) -> Result<Self, ConfigError> {
        let mut flags = Flags::default();
        let mut arguments = arguments.into_iter();
        while let Some(argument) = arguments.next() {
            let Some(flag) = argument.strip_prefix("--").or_else(|| argument.strip_prefix('-')).filter(|flag| !flag.is_empty()) else {
                return Err(ConfigError::Usage(format!("unexpected argument \"{argument}\"")));
            };
            let (name, value) = flag.split_once('=').map_or((flag, None), |(name, value)| (name, Some(value.to_owned())));
            let Some(known) = KnownFlag::find(name) else { return Err(unknown(name)) };
            let value = match value {
                Some(value) => value,
                None if known.is_switch() => "true".to_owned(),
                None => arguments.next().ok_or_else(|| ConfigError::Usage(format!("flag -{name} needs a value")))?,
            };
            known.take(&mut flags, value).map_err(|message| ConfigError::Usage(format!("flag -{name}: {message}")))?;
        }
        Ok(flags)
    }

    /// Applies the overrides to `config`.
    pub(super) fn apply(&self, config: &mut Config) {
        for (setting, value) in &self.settings {
            (setting.set)(config, value).expect("the value was tried when the flag was read");
        }
    }

    /// Whether the setting `name` was given.
    pub fn sets(&self, name: &str) -> bool {
        self.settings.iter().any(|(setting, _)| setting.name == name)
    }

    /// The help text, one flag per line.
    pub fn help() -> String {
        let mut lines = vec!["Flags:".to_owned()];
        let own = OWN.iter().map(|flag| (flag.name, flag.switch, flag.about));
        for (name, switch, about) in own.chain(SETTINGS.iter().map(|flag| (flag.name, flag.switch, flag.about))) {
            let name = if switch { format!("-{name}") } else { format!("-{name} <value>") };
            lines.push(format!("  {name:<46} {about}"));
        }
        lines.push("Promtail's other flags are accepted and have no effect.\n".to_owned());
        lines.join("\n")
    }
}

/// A flag that was found by its name.
enum KnownFlag {
    Own(&'static ProcessFlag),
    Setting(&'static Setting),
    WithoutEffect(&'static str),
}

impl KnownFlag {
    fn find(name: &str) -> Option<Self> {
        let own = OWN.iter().find(|flag| flag.name == name).map(KnownFlag::Own);
        own.or_else(|| SETTINGS.iter().find(|flag| flag.name == name).map(KnownFlag::Setting))
            .or_else(|| WITHOUT_EFFECT.iter().find(|flag| flag.trim_end_matches('=') == name).map(|flag| KnownFlag::WithoutEffect(flag)))
    }

    fn is_switch(&self) -> bool {
        match self {
            KnownFlag::Own(flag) => flag.switch,
            KnownFlag::Setting(flag) => flag.switch,
            KnownFlag::WithoutEffect(flag) => flag.ends_with('='),
        }
    }

    fn take(self, flags: &mut Flags, value: String) -> Result<(), String> {
        match self {
            KnownFlag::Own(flag) => (flag.set)(flags, &value)?,
            KnownFlag::Setting(flag) => {
                (flag.set)(&mut Config::default(), &value)?;
                flags.settings.push((flag, value));
            }
            KnownFlag::WithoutEffect(flag) => flags.without_effect.push(flag.trim_end_matches('=')),
        }
        Ok(())
    }
}

fn unknown(name: &str) -> ConfigError {
    let known = OWN.iter().map(|flag| flag.name).chain(SETTINGS.iter().map(|flag| flag.name));
    let hint = nearest(name, known).map(|nearest| format!("; did you mean -{nearest}?")).unwrap_or_default();
    ConfigError::Usage(format!("unknown flag -{name}{hint}"))
}

fn tls(config: &mut Config) -> &mut ServerTlsConfig {
    config.server.http_tls_config.get_or_insert_default()
}

fn put<T: FromStr>(place: &mut T, value: &str) -> Result<(), String>
where
    T::Err: std::fmt::Display,
{
    *place = value.parse().map_err(|error| format!("{error}"))?;
    Ok(())
}

fn put_some<T: FromStr>(place: &mut Option<T>, value: &str) -> Result<(), String>
where
    T::Err: std::fmt::Display,
{
    *place = Some(value.parse().map_err(|error| format!("{error}"))?);
    Ok(())
}

fn put_path(place: &mut Option<String>, value: &str) -> Result<(), String> {
    if value.is_empty() { Err("the path is empty".to_owned()) } else { put_some(place, value) }
}

/// Parses an enum value, with the same names as in the file.
fn put_word<T: serde::de::DeserializeOwned>(place: &mut T, value: &str) -> Result<(), String> {
    let value = T::deserialize(value.into_deserializer());
    *place = value.map_err(|error: serde::de::value::Error| error.to_string())?;
    Ok(())
}

fn put_switch(place: &mut bool, value: &str) -> Result<(), String> {
    *place = match value {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => true,
        "0" | "f" | "F" | "false" | "FALSE" | "False" => false,
        _ => return Err(format!("\"{value}\" is neither true nor false")),
    };
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Flags, String> {
        Flags::parse(line.split_whitespace().map(str::to_owned)).map_err(|error| error.to_string())
    }

    #[test]
    fn flags_are_read_as_go_reads_them() {
        let want = Flags { files: vec!["a.yml".into(), "b.yml".into()], dry_run: true, ..Flags::default() };
        for line in ["-config.file=a.yml,b.yml -dry-run", "--config.file a.yml,b.yml --dry-run=true", "-config.file a.yml,b.yml -dry-run=T"]
        {
            assert_eq!(parse(line), Ok(want.clone()), "{line}");
        }
        assert_eq!(parse("-stdin -stdin=false"), Ok(Flags::default()));
    }

    #[test]
    fn settings_change_the_configuration_in_their_order() {
        let line = "-server.http-listen-port=1 -server.http-listen-port 2 -max-line-size=256kb -log.level debug -positions.sync-period=1m \
                    -limit.readline-rate-drop=false -server.http-tls-cert-path=/c -server.grpc-conn-limit 5 -server.log-request-headers";
        let mut config = Config::default();
        parse(line).expect("all are known").apply(&mut config);
        let mut want = Config::default();
        want.server.http_listen_port = 2;
        want.server.log_level = skald_config::LogLevel::Debug;
        want.server.http_tls_config = Some(ServerTlsConfig { cert_file: Some("/c".to_owned()), ..ServerTlsConfig::default() });
        want.limits_config.max_line_size = ByteSize(256 << 10);
        want.limits_config.readline_rate_drop = false;
        want.positions.sync_period = Period::seconds(60);
        assert_eq!((config.server, config.limits_config), (want.server, want.limits_config));
        assert_eq!(config.positions, want.positions);
    }

    #[test]
    fn a_flag_that_is_wrong_is_named() {
        #[track_caller]
        fn check(line: &str, want: &str) {
            assert_eq!(parse(line).map(|_| ()), Err(want.to_owned()), "{line}");
        }
        check("-client.urls=x", "unknown flag -client.urls; did you mean -client.url?");
        check("--something-else", "unknown flag -something-else");
        check("-config.file", "flag -config.file needs a value");
        check("-client.ca-file=", "flag -client.ca-file: the path is empty");
        check("-dry-run=maybe", "flag -dry-run: \"maybe\" is neither true nor false");
        check("-dry-run true", "unexpected argument \"true\"");
        check("-positions.sync-period 5", "flag -positions.sync-period: \"5\" is not a duration such as 30s or 1h30m");
        check("-server.http-listen-port=70000", "flag -server.http-listen-port: number too large to fit in target type");
        check("-log.level=loud", "flag -log.level: unknown variant `loud`, expected one of `trace`, `debug`, `info`, `warn`, `error`");
        check("-client.external-labels=a", "flag -client.external-labels: \"a\" is not name=value");
        let wrong = "cannot be the name of a label: it may have letters, digits and _, and no digit in front";
        check("-client.external-labels=a=1,b-c=2", &format!("flag -client.external-labels: \"b-c\" {wrong}"));
        check("-", "unexpected argument \"-\"");
    }

    #[test]
    fn every_flag_stands_in_the_help_once() {
        let help = Flags::help();
        for name in OWN.iter().map(|flag| flag.name).chain(SETTINGS.iter().map(|flag| flag.name)) {
            let of_flag = help.lines().filter(|line| line.split_whitespace().next() == Some(&format!("-{name}")));
            assert_eq!(of_flag.count(), 1, "{name}");
        }
    }
}
