use crate::setting::{plain, settings};
use crate::{ByteSize, Limits, RuleStorage, RulerConfig, StoreUrl};
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

/// What kind of process is configured; decides some defaults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// `skald serve`: tenants are off and only this machine can connect, until asked otherwise.
    SingleProcess,
    /// A process of a cluster: tenants are on, it listens on every address, and its own part has most of the memory.
    Distributor,
    Ingester,
    Querier,
    Compactor,
}

settings! {
    /// The whole configuration.
    pub struct Config {
        /// Whether requests must name their tenant in `X-Scope-OrgID`. Off, everything belongs to the tenant `fake`. `skald serve` has it off by default.
        pub auth_enabled: bool,
        /// Memory that the process may use, from which the memory budgets and cache sizes below take their shares. Found from the cgroup, else from the machine.
        pub memory_limit: ByteSize,
        /// Ports, logs and stopping.
        pub server: ServerConfig,
        /// By what the processes of a cluster find each other. `skald serve` has no need of it.
        pub ring: RingConfig,
        /// Traces of requests.
        pub telemetry: TelemetryConfig,
        /// Where data lies.
        pub storage: StorageConfig,
        /// Taking pushes.
        pub distributor: DistributorConfig,
        /// Keeping and flushing recent entries.
        pub ingester: IngesterConfig,
        /// Answering queries.
        pub querier: QuerierConfig,
        /// Indexing and removing data objects.
        pub compactor: CompactorConfig,
        /// Alerts.
        pub ruler: RulerConfig,
        /// Newer form of `ruler.storage`.
        pub ruler_storage: RuleStorage,
        /// Limits of every tenant that `runtime_config.file` does not override.
        pub limits_config: Limits,
        /// Limits of single tenants, from a file that may change at any time.
        pub runtime_config: RuntimeConfig,
    }
}

settings! {
    /// Ports, logs and stopping.
    pub struct ServerConfig {
        /// IP address of the HTTP port. `skald serve` listens on 127.0.0.1 by default. Empty is every address.
        pub http_listen_address: String,
        /// Port of the HTTP API; 0 picks a free one.
        pub http_listen_port: u16,
        /// Most connections at a time on each of the two ports; more wait to be accepted. Higher takes more clients, each with memory for its buffers.
        pub http_listen_conn_limit: usize,
        /// Longest that the head of a request may take to come, and that its body may make no progress, on both ports; 0 is for ever. Longer waits for clients
        /// behind a bad line, shorter frees what vanished clients hold.
        pub http_server_read_timeout: Duration,
        /// Longest that a client may take nothing of its answer, on both ports; 0 is for ever. Longer waits for slow clients, whose buffers take more only once much of
        /// them is read; shorter frees the memory of answers that nobody reads. How long the answer takes in all does not matter.
        pub http_server_write_timeout: Duration,
        /// Longest that a connection to the HTTP port is kept between requests; 0 is for ever. Longer saves clients new connections.
        pub http_server_idle_timeout: Duration,
        /// IP address of the gRPC port. `skald serve` listens on 127.0.0.1 by default. Empty is every address.
        pub grpc_listen_address: String,
        /// Port of gRPC, which the other processes talk to; 0 picks a free one.
        pub grpc_listen_port: u16,
        /// Silence on a connection of gRPC, or HTTP/2, after which the client is asked whether it is still there.
        pub grpc_server_keepalive_time: Duration,
        /// Longest that its answer may take before the connection is closed.
        pub grpc_server_keepalive_timeout: Duration,
        /// Certificates for gRPC, to listen with and to call other processes of the cluster. With `ca_file` only those call them that have a certificate too; pushes are
        /// taken from all. Without `cert_file` gRPC is not encrypted.
        pub grpc_tls: TlsConfig,
        /// Lowest level of log messages that are written. `/log_level` changes it while the process runs.
        pub log_level: LogLevel,
        /// Form of log messages.
        pub log_format: LogFormat,
        /// Time for requests to end and data to be flushed after SIGTERM. Longer leaves less to replay at the next start; what is not flushed stays in the WAL.
        pub graceful_shutdown_timeout: Duration,
        /// Threads for compression, search and sorting; 0 is one for each core. Fewer leaves cores to other processes.
        pub cpu_threads: usize,
        /// Threads that may wait for the disk. More keeps a deep disk queue busy, each costs a stack.
        pub blocking_threads: usize,
    }
}

settings! {
    /// Certificates of a process and of those that it trusts. Files are PEM.
    #[derive(Default)]
    pub struct TlsConfig {
        /// Certificates of which one has signed that of each other side.
        pub ca_file: Option<PathBuf>,
        /// Certificate of this process, with those that it was signed by behind it.
        pub cert_file: Option<PathBuf>,
        /// Its private key.
        pub key_file: Option<PathBuf>,
    }
}

settings! {
    /// By what the processes of a cluster find each other: records in etcd.
    pub struct RingConfig {
        /// Addresses of etcd, such as `http://etcd-0:2379`.
        pub endpoints: Vec<String>,
        /// HTTP ports of other processes of the cluster, such as `skald-ingester:3100`. A distributor, or a querier on a new disk, that starts while etcd is away
        /// asks them for the ring.
        pub peers: Vec<String>,
        /// User of etcd, where it wants one.
        pub username: Option<String>,
        /// File with the password.
        pub password_file: Option<PathBuf>,
        /// Certificates for etcd, where its addresses begin with `https`. Without `ca_file` those of the system are trusted.
        pub tls: TlsConfig,
        /// What the names of all records begin with. Clusters that share an etcd have one each.
        pub prefix: String,
        /// Ingesters that keep each entry until it is in the object store. A push is acknowledged once more than half of them have it on their disks. Set for
        /// the whole cluster by the ingester that comes first.
        pub replication_factor: usize,
        /// Name of this process, which it keeps when it starts again. Unset is the name of the host.
        pub instance_id: Option<String>,
        /// Name or IP address of the host, by which others reach the ports of this process. Unset is the address that it listens on, or the name of the host where it listens on
        /// all.
        pub instance_addr: Option<String>,
        /// What fails together with this process, such as an availability zone. Copies of an entry go to different ones. Empty: nothing but itself.
        pub instance_availability_zone: String,
    }
}

settings! {
    /// Traces of requests, sent to a receiver of OpenTelemetry ([traces](cluster.md#traces)).
    #[derive(Default)]
    pub struct TelemetryConfig {
        /// Address that takes OTLP over gRPC, such as `http://tempo:4317`. Unset is that of `OTEL_EXPORTER_OTLP_TRACES_ENDPOINT` or `OTEL_EXPORTER_OTLP_ENDPOINT`; without any nothing is traced.
        pub traces_endpoint: Option<String>,
        /// Share of the requests that are traced, from 0 to 1, where their callers do not say whether they are. Unset is what `OTEL_TRACES_SAMPLER` says, else 0.01. More shows what is rare,
        /// and costs processor time here and room at the receiver.
        pub traces_sample_ratio: Option<f64>,
    }
}

settings! {
    /// Where data lies.
    pub struct StorageConfig {
        /// Directory of everything that this process keeps on its disk. One process owns it.
        pub data_dir: PathBuf,
        /// Object store of data objects: `file:///directory`, or `s3://bucket/prefix` (the prefix may be left out). Unset is `objects` in `data_dir`.
        pub url: Option<String>,
        /// Free space on the disk below which pushes are refused with 503. Larger keeps more room for flushing and compaction, smaller lets the disk fill further.
        pub free_space_floor: ByteSize,
        /// Most bytes of the cache of data objects in `data_dir`, in front of a remote store. Unset is a quarter of the disk, at most 50GB. Larger asks the store for
        /// less; the cache gives way before `free_space_floor` is reached.
        pub cache_size: Option<ByteSize>,
        /// Stored bytes of a tenant's day that are joined and uploaded as one object, in front of a remote store. Default: a thirty-second of `memory_limit`, at most
        /// 64MB, for `skald-ingester` 8MB. Larger makes fewer objects and requests, and takes three times as much memory.
        pub upload_target_size: ByteSize,
        /// Longest time that flushed entries wait on the local disk to be uploaded with others. Shorter loses less when the disk is lost, for more requests.
        pub upload_max_delay: Duration,
        /// S3 and what speaks its protocol, where `storage.url` is `s3://…`.
        pub s3: S3Config,
    }
}

settings! {
    /// S3 and what speaks its protocol, where `storage.url` is `s3://…`. Credentials are never part of the configuration: they come from the environment, a profile, or the machine's role ([storage](storage.md)).
    pub struct S3Config {
        /// Address of the server, such as `https://s3.example.com` or `http://127.0.0.1:9000`. Unset is that of `AWS_ENDPOINT_URL_S3` or `AWS_ENDPOINT_URL`, else Amazon's for the region.
        pub endpoint: Option<String>,
        /// Region of the bucket. Unset is that of `AWS_REGION`, the profile or the machine; with an `endpoint` and none of these, `us-east-1`.
        pub region: Option<String>,
        /// Whether the bucket stands in the path of requests, not in the host name. Unset is on with an endpoint of one's own, off with Amazon's.
        pub force_path_style: Option<bool>,
        /// Longest time that one request may take with its body, up to 128 MiB. Shorter notices a dead store sooner, longer lets large objects through a slow line.
        pub request_timeout: Duration,
        /// Longest time for a connection to be made. Shorter notices a dead store sooner.
        pub connect_timeout: Duration,
        /// Dollars for 1,000 requests that put, copy or list; for the metric of what the requests cost. The default is that of S3 Standard.
        pub put_price: f64,
        /// Dollars for 1,000 requests that get; for the metric of what the requests cost. The default is that of S3 Standard.
        pub get_price: f64,
    }
}

settings! {
    /// Taking pushes.
    pub struct DistributorConfig {
        /// Largest body of a push as it comes. Default: a twentieth of `memory_limit`, at most 100MB. Larger takes bigger batches, and memory for each.
        pub max_recv_msg_size: ByteSize,
        /// Largest body of a push once decompressed, at most 2GB; what stops a decompression bomb. Default: an eighth of `memory_limit`, at most 512MB. Larger takes better compressed batches, and memory for each.
        pub max_decompressed_size: ByteSize,
        /// Bytes of all pushes in progress; more are refused with 503. Default: a fifth of `memory_limit`, at most 2GB. Larger takes more pushes at once.
        pub max_inflight_bytes: ByteSize,
        /// What is the same for the OpenTelemetry logs of all tenants.
        pub otlp_config: OtlpDefaults,
    }
}

settings! {
    /// What is the same for the OpenTelemetry logs of all tenants; what tenants may set is `limits_config.otlp_config`.
    pub struct OtlpDefaults {
        /// Attributes of resources that become labels of the stream, unless a tenant has `ignore_defaults`. More labels make more, smaller streams.
        pub default_resource_attributes_as_index_labels: Vec<String>,
    }
}

settings! {
    /// Keeping and flushing recent entries.
    pub struct IngesterConfig {
        /// Memory for entries that are not yet in data objects; over it generations are sealed early, then pushes are refused with 503. Default: a quarter of
        /// `memory_limit`, at most 8GB. Larger rides out a slow disk or store for longer.
        pub memory_budget: ByteSize,
        /// When the entries in memory become data objects.
        pub generation: GenerationConfig,
        /// The write-ahead log.
        pub wal: WalConfig,
    }
}

settings! {
    /// When the entries in memory become data objects.
    pub struct GenerationConfig {
        /// Raw size at which a generation is sealed, at most 1GB; one push may overshoot it. Larger writes fewer, larger objects and replays longer. Default: 48MB, for
        /// `skald-ingester` 128MB, less where the memory budget is small.
        pub target_size: ByteSize,
        /// Age at which a generation is sealed. Shorter frees memory and WAL sooner, longer writes fewer, larger objects.
        pub max_age: Duration,
        /// Sealed generations that may wait in memory to be flushed before pushes are refused with 503. More rides out a slow disk, and takes memory.
        pub max_sealed: usize,
    }
}

settings! {
    /// The write-ahead log.
    pub struct WalConfig {
        /// Directory of the log. Unset is `wal` in `storage.data_dir`. A disk of its own keeps other writes from delaying pushes.
        pub dir: Option<PathBuf>,
        /// Size at which a segment file is followed by the next. Larger makes fewer files, smaller loses less to an error on one.
        pub segment_size: ByteSize,
        /// Size of all segments at which pushes are refused with 503. Larger rides out a longer outage of the object store, and replays longer.
        pub max_size: ByteSize,
    }
}

settings! {
    /// Answering queries.
    pub struct QuerierConfig {
        /// Whether a query may name several tenants (`a|b`).
        pub multi_tenant_queries_enabled: bool,
        /// Whether the header `X-Loki-Query-Limits` may tighten the limits of a query.
        pub per_request_limits_enabled: bool,
        /// Queries that run at a time. With `auth_enabled` one place of several is kept for tenants that run nothing. More shares the processor and the memory budget among more.
        pub max_concurrent: usize,
        /// Queries of a tenant that may wait to run; more are refused with 429, as are those that wait while all that wait hold a quarter of `memory_budget`. Longer queues
        /// answer later instead of refusing.
        pub max_queued_per_tenant: usize,
        /// Queries that take longer are logged as warnings, with what each ingester and the store took of it, as are those that fail; 0 is those that fail alone. Shorter
        /// finds more of what is slow.
        pub log_queries_longer_than: Duration,
        /// Longest time that a live tail may last. Shorter frees the connections of clients that forgot theirs sooner.
        pub tail_max_duration: Duration,
        /// Memory of all running queries. Default: a fifth of `memory_limit`, at most 8GB. Larger lets more big queries run at once.
        pub memory_budget: ByteSize,
        /// Memory of one query, which fails with the reason beyond it. Default: half of `memory_budget`. Larger answers bigger queries and lets one crowd out others.
        pub query_memory_budget: ByteSize,
        /// Cache of index files and of the footers of data objects, a half each. Default: a twentieth of `memory_limit`, at most 1GB. Larger opens them without reading.
        pub footer_cache_size: ByteSize,
        /// Cache of filter pages. Default: a twentieth of `memory_limit`, at most 2GB. Larger finds needles in more data without reading filters.
        pub filter_cache_size: ByteSize,
        /// Cache of what metric queries counted over data objects; 0 keeps nothing. Default: a twentieth of `memory_limit`, at most 1GB. Larger refreshes more, and longer, dashboards
        /// without counting again.
        pub result_cache_size: ByteSize,
        /// In a cluster: bytes of lines that a metric query must read of one data object before the querier that caches this object counts them.
        /// Less spreads more queries, at the cost of more calls.
        pub fragment_min_size: ByteSize,
    }
}

settings! {
    /// Merging, indexing and removing data objects.
    pub struct CompactorConfig {
        /// Time between runs. Shorter merges, indexes and removes data objects sooner, and rewrites them more often.
        pub compaction_interval: Duration,
        /// Whether merged objects store their lines as columns, which are smaller and faster to query. Switch it off while a release that cannot read
        /// columns uses the same store.
        pub columnar_lines: bool,
        /// Data objects of a tenant's day that the day's index does not cover, from which on it is built anew; 64MiB of them, or two of a day that is over, suffice as well. Fewer lets
        /// queries open fewer footers; more writes the index less often.
        pub index_min_objects: usize,
        /// Size of all data objects above which the oldest days are removed, whatever the tenants' `retention_period`. Unset removes nothing for its size.
        pub retention_size: Option<ByteSize>,
        /// Time for which the files of what retention removed are kept, so that `skald fsck --undelete` can bring them back. Longer needs more room; on a disk that is nearly full
        /// they go at once.
        pub retention_delete_delay: Duration,
        /// Time for which a delete request can be cancelled. Queries leave its lines out at once; they are taken out of the store after this.
        pub delete_request_cancel_period: Duration,
    }
}

settings! {
    /// Limits of single tenants, from a file that may change at any time.
    pub struct RuntimeConfig {
        /// YAML file with `overrides: {tenant: {limit: value}}`. A relative path is relative to the configuration file.
        pub file: Option<PathBuf>,
        /// Time between looks at the file. Shorter puts changes into force sooner.
        pub period: Duration,
    }
}

/// Lowest level of log messages that are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogLevel {
    /// Everything, also what happens in single blocks.
    Trace,
    /// Also single requests.
    Debug,
    /// The life of the process.
    Info,
    /// What went wrong and was handled.
    Warn,
    /// What someone must act on.
    Error,
}

/// Form of log messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// `key=value` pairs.
    Logfmt,
    /// One JSON object a line.
    Json,
}

plain! {
    LogLevel => "trace, debug, info, warn or error",
    LogFormat => "logfmt or json",
}

impl Config {
    /// Directory of the write-ahead log.
    pub fn wal_dir(&self) -> PathBuf {
        self.ingester.wal.dir.clone().unwrap_or_else(|| self.storage.data_dir.join("wal"))
    }

    /// Directory of the data objects on this machine's disk.
    pub fn objects_dir(&self) -> PathBuf {
        match self.store_url() {
            Some(StoreUrl::File(directory)) => directory,
            Some(StoreUrl::S3(_)) | None => self.storage.data_dir.join("objects"),
        }
    }

    /// Whether data objects go to a store that is not a disk of this machine.
    pub fn is_remote(&self) -> bool {
        matches!(self.store_url(), Some(StoreUrl::S3(_)))
    }

    /// Memory for objects that are fetched whole for the cache: one of the usual size, and somewhat larger.
    pub fn fill_memory(&self) -> u64 {
        self.storage.upload_target_size.0.saturating_add(self.storage.upload_target_size.0 / 2)
    }

    /// Bytes from which on a data object is not merged any more. Merging holds twice as many in memory, and four times as many with a remote store.
    pub fn merged_size(&self) -> u64 {
        (self.memory_limit.0 / 32).min(64 << 20)
    }

    /// Directory of the cache of data objects.
    pub fn cache_dir(&self) -> PathBuf {
        self.storage.data_dir.join("cache")
    }

    /// What `storage.url` says; `None` when it is unset, or wrong, which [`Config::validate`] refuses.
    pub fn store_url(&self) -> Option<StoreUrl> {
        self.storage.url.as_deref().and_then(|url| url.parse().ok())
    }

    /// Where HTTP listens; `None` when the address is not one, which [`Config::validate`] refuses.
    pub fn http_address(&self) -> Option<SocketAddr> {
        Some(SocketAddr::new(ip(&self.server.http_listen_address)?, self.server.http_listen_port))
    }

    /// Where gRPC listens; `None` when the address is not one, which [`Config::validate`] refuses.
    pub fn grpc_address(&self) -> Option<SocketAddr> {
        Some(SocketAddr::new(ip(&self.server.grpc_listen_address)?, self.server.grpc_listen_port))
    }
}

/// An address to listen on; an empty one is every address.
pub(crate) fn ip(address: &str) -> Option<IpAddr> {
    if address.is_empty() { Some(Ipv4Addr::UNSPECIFIED.into()) } else { address.parse().ok() }
}
