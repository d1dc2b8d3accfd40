//! What becomes of each of Loki's keys that can be judged alone.

use super::conversion::{Conversion, NOT_IN_USE, Path, is_off, is_within, path};
use Rule::{Held, Keep, Move, Needless, Unknown, Unsupported};

#[derive(Debug, Clone, Copy)]
enum Rule {
    /// Copy it. If Skald has no such key, the loader says so and it ends as unsupported.
    Keep,
    /// Copy it, commented out until the switch.
    Held,
    /// Copy it to another key, unless that is set already.
    Move(&'static str),
    Needless(&'static str),
    Unsupported(&'static str),
    Unknown,
}

pub const AT_THE_SWITCH: &str = "turn it on when Loki's ruler stops";

const NO_PART: Rule = Needless("Skald has no such part");
const NO_TUNING: Rule = Needless("Skald needs no such setting");
const NO_FEATURE: Rule = Unsupported("Skald does not have this feature");
const RING: Rule = Needless("one process needs no ring, and a cluster keeps its ring in etcd");
const CACHES: Rule = Needless("caches are built in");
const INDEX: Rule = Needless("Skald has no schemas, and keeps its index with its data");
const CHUNKS: Rule = Needless("Skald has no chunks; see ingester.generation");
const SPLITS: Rule = Needless("Skald plans and spreads queries by itself");
const MEMORY: Rule = Needless("it follows from memory_limit");
const RULES: Rule = Needless("rules are kept next to the logs");
const OVERRIDES: Rule = Needless("converted overrides get a file of their own");
const BY_CHART: Rule = Needless("the chart sets it");

/// These go before [`RULES_OF_KEYS`] if the result is values for the chart.
const RULES_FOR_CHART: &[(&str, Rule)] = &[
    ("server.*_listen_port *_listen_address graceful_shutdown_timeout", BY_CHART),
    ("server.http_tls_config", Unsupported("set tls.secretName")),
    ("server.grpc_tls_config", Unsupported("mount the files, and set config.server.grpc_tls")),
    ("common.ring.instance_availability_zone", BY_CHART),
    ("ingester.lifecycler.availability_zone", BY_CHART),
];

/// The first pattern that a key lies [within](is_within) counts. A tenant's overrides count as `limits_config`.
///
/// A whole section is needless only if it sets up a part that Skald does not have. Elsewhere, keys are listed.
const RULES_OF_KEYS: &[(&str, Rule)] = &[
    ("auth_enabled", Keep),
    ("target", Needless("`skald serve` runs every role, and a cluster has a program for each")),
    ("http_prefix ballast_bytes metrics_namespace shutdown_delay operational_config profiling legacy_read_target x-*", NO_TUNING),
    ("analytics", Needless("Skald sends no usage reports")),
    ("tracing", Needless("set telemetry.traces_endpoint for traces")),
    ("ui", Needless("Skald's page is on by default")),
    ("memberlist", RING),
    ("schema_config.configs", INDEX),
    ("table_manager.retention_deletes_enabled retention_period throughput_updates_disabled poll_interval creation_grace_period", INDEX),
    ("table_manager.index_tables_provisioning chunk_tables_provisioning", INDEX),
    ("pattern_ingester", Needless("patterns are found at query time")),
    ("runtime.configs multi_kv_config", NO_TUNING),
    ("runtime_config.period", Move("runtime_config.period")),
    ("runtime_config.file", OVERRIDES),
    // The server.
    ("server.http_listen_address http_listen_port grpc_listen_address grpc_listen_port log_level log_format", Keep),
    ("server.graceful_shutdown_timeout http_server_read_timeout http_server_idle_timeout http_server_write_timeout", Keep),
    ("server.http_listen_conn_limit", Move("server.http_listen_conn_limit")),
    ("server.http_tls_config.cert_file", Move("server.http_tls.cert_file")),
    ("server.http_tls_config.key_file", Move("server.http_tls.key_file")),
    ("server.http_tls_config.client_*", Unsupported("callers prove themselves by token, password or login; see docs/security.md")),
    ("server.grpc_tls_config.cert_file", Move("server.grpc_tls.cert_file")),
    ("server.grpc_tls_config.key_file", Move("server.grpc_tls.key_file")),
    ("server.grpc_tls_config.client_ca_file", Move("server.grpc_tls.ca_file")),
    ("server.*_tls_config.cert key client_ca", Unsupported("certificates and keys are read from files")),
    ("server.tls_*", Unsupported("Skald always uses TLS 1.2 or 1.3, with ciphers of its own choice")),
    ("server.http_path_prefix", Unsupported("let a proxy take the prefix off")),
    ("server.proxy_protocol_enabled", NO_FEATURE),
    ("server.grpc_server_* *_listen_network grpc_listen_conn_limit http_server_read_header_timeout", NO_TUNING),
    ("server.log_source_ips_* log_request_* register_instrumentation report_grpc_* cluster_validation", NO_TUNING),
    // Places and rings.
    ("common.replication_factor", Move("ring.replication_factor")),
    ("common.ring.replication_factor", Move("ring.replication_factor")),
    ("ingester.lifecycler.ring.replication_factor", Move("ring.replication_factor")),
    ("common.ring.instance_availability_zone", Move("ring.instance_availability_zone")),
    ("ingester.lifecycler.availability_zone", Move("ring.instance_availability_zone")),
    ("ingester.lifecycler", RING),
    ("*.ring *_ring", RING),
    ("common.instance_*", RING),
    ("common.path_prefix persist_tokens compactor_address compactor_grpc_address", NO_TUNING),
    ("common.storage.type bucketNames filesystem hedging congestion_control use_thanos_objstore", NO_TUNING),
    ("common.storage.object_store.type storage_prefix filesystem", NO_TUNING),
    ("chunk_store_config.max_look_back_period", Move("limits_config.max_query_lookback")),
    ("chunk_store_config.chunk_cache_config chunk_cache_config_l2 write_dedupe_cache_config chunk_cache results_cache", CACHES),
    ("chunk_store_config.cache_lookups_older_than l2_chunk_cache_handoff skip_query_writeback_cache_older_than", CACHES),
    ("query_range.cache_results results_cache cache_*_results *_results_cache", CACHES),
    ("query_range.align_queries_with_step max_retries parallelise_shardable_queries shard_aggregations", SPLITS),
    ("query_range.split_queries_by_interval instant_metric_query_split_align", SPLITS),
    ("storage_config.*cache*", CACHES),
    ("storage_config.*shipper boltdb bigtable cassandra grpc_store", INDEX),
    ("storage_config.filesystem hedging congestion_control use_thanos_objstore object_prefix", NO_TUNING),
    ("storage_config.max_chunk_batch_size max_parallel_get_chunk disable_broad_index_queries", NO_TUNING),
    ("storage_config.object_store.storage_prefix filesystem", NO_TUNING),
    // Writing.
    ("distributor.otlp_config", Keep),
    ("distributor.max_recv_msg_size max_decompressed_size max_inflight_bytes", MEMORY),
    ("distributor.push_worker_count rate_store write_failures_logging", NO_TUNING),
    ("ingester.chunk_* max_chunk_age flush_* concurrent_flushes sync_*", CHUNKS),
    ("ingester.wal", Needless("Skald always has a log, in its own data directory")),
    ("ingester.max_transfer_retries autoforget_unhealthy index_shards max_returned_stream_errors max_dropped_streams", NO_TUNING),
    ("ingester.query_store_max_look_back_period shutdown_marker_path owned_streams_check_interval", NO_TUNING),
    // Reading.
    ("querier.multi_tenant_queries_enabled per_request_limits_enabled tail_max_duration", Keep),
    ("querier.query_timeout", Move("limits_config.query_timeout")),
    ("querier.engine.timeout", Move("limits_config.query_timeout")),
    ("querier.max_concurrent", Needless("Loki counts parts of queries, Skald whole ones")),
    ("querier.query_ingesters_within extra_query_delay", NO_TUNING),
    ("querier.engine.max_look_back_period max_count_min_sketch_heap_size", NO_TUNING),
    ("frontend.log_queries_longer_than", Move("querier.log_queries_longer_than")),
    ("frontend.max_outstanding_per_tenant scheduler_* instance_* grpc_client_config querier_forget_delay", SPLITS),
    ("frontend.compress_responses encoding tail_proxy_url tail_tls_config downstream_url address port", NO_TUNING),
    ("frontend_worker query_scheduler", SPLITS),
    ("index_gateway bloom_* *_client kafka_config ingest_limits* block_* dataobj* query_engine internal_server", NO_PART),
    ("compactor.compaction_interval retention_delete_delay delete_request_cancel_period", Keep),
    ("compactor.working_directory shared_store* delete_request_store* delete_batch_size delete_max_interval", NO_TUNING),
    ("compactor.apply_retention_interval retention_delete_worker_count retention_table_timeout retention_backoff_config", NO_TUNING),
    ("compactor.max_compaction_parallelism upload_parallelism tables_to_compact skip_latest_n_tables", NO_TUNING),
    // Rules.
    ("ruler.storage", RULES),
    ("ruler_storage", RULES),
    ("ruler.evaluation_delay_duration", Move("ruler.query_offset")),
    ("ruler.for_grace_period enable_alertmanager_v2 enable_sharding sharding_* ruler_client evaluation wal wal_cleaner", NO_TUNING),
    ("ruler.rule_path search_pending_for flush_period query_stats_enabled disable_rule_group_label", NO_TUNING),
    ("ruler.alertmanager_client.tls_cipher_suites", NO_TUNING),
    ("ruler.remote_write.config_refresh_period", NO_TUNING),
    ("ruler.remote_write.client.queue_config metadata_config name send_* follow_redirects enable_http2", NO_TUNING),
    ("ruler.remote_write.clients.*.queue_config metadata_config name send_* follow_redirects enable_http2", NO_TUNING),
    ("ruler.remote_write.client.sigv4 oauth2 azuread google_iam", NO_FEATURE),
    ("ruler.remote_write.clients.*.sigv4 oauth2 azuread google_iam", NO_FEATURE),
    ("ruler.alertmanager_url alertmanager_client enable_alertmanager_discovery remote_write", Held),
    ("ruler.*", Keep),
    // Limits.
    ("limits_config.ruler_alertmanager_config.enable_alertmanager_v2", NO_TUNING),
    ("limits_config.ruler_remote_write_config.*.queue_config metadata_config name send_* follow_redirects enable_http2", NO_TUNING),
    ("limits_config.ruler_remote_write_config.*.sigv4 oauth2 azuread google_iam", NO_FEATURE),
    ("limits_config.ruler_alertmanager_config ruler_remote_write_config", Held),
    ("limits_config.ruler_remote_write_disabled", Keep),
    ("limits_config.ruler_remote_write_queue_* ruler_enable_wal_replay", NO_TUNING),
    ("limits_config.ruler_remote_write_*", Unsupported("set ruler_remote_write_config instead")),
    ("limits_config.ruler_evaluation_delay_duration", Move("ruler.query_offset")),
    ("limits_config.per_tenant_override_period", Move("runtime_config.period")),
    ("limits_config.per_tenant_override_config", OVERRIDES),
    ("limits_config.unordered_writes", Needless("entries may always come out of order")),
    ("limits_config.ingestion_rate_strategy", Needless("the distributors always share the rate")),
    ("limits_config.max_query_parallelism tsdb_max_query_parallelism", Keep),
    ("limits_config.split_* tsdb_* min_sharding_lookback max_queriers_per_tenant max_query_capacity", SPLITS),
    ("limits_config.*cache* recent_metadata_query_window", CACHES),
    ("limits_config.bloom_* index_gateway_* query_ready_index_num_days ingestion_partitions_*", NO_PART),
    ("limits_config.pattern_* metric_aggregation_enabled", Needless("patterns and volumes are found at query time")),
    ("limits_config.enforce_metric_name cardinality_limit max_chunks_per_query use_owned_stream_count", NO_TUNING),
    ("limits_config.shard_streams.desired_rate logging_enabled time_sharding_*", Needless("Skald does not shard streams")),
    ("limits_config.s3_sse_*", Unsupported("storage.s3.sse holds for all tenants")),
    ("limits_config.*", Keep),
];

/// Decides all keys that are still open.
pub fn convert(conversion: &mut Conversion) {
    let for_chart = if conversion.is_helm() { RULES_FOR_CHART } else { &[] };
    let rule_of = |at: usize| {
        let path = as_limit(&conversion.key(at).path);
        let found = for_chart.iter().chain(RULES_OF_KEYS).find(|(pattern, _)| is_within(&path, pattern));
        (at, found.map_or(Unknown, |(_, rule)| *rule))
    };
    let mut open: Vec<(usize, Rule)> = conversion.open("*").into_iter().map(rule_of).collect();
    // A key's own name wins over an older one.
    open.sort_by_key(|(_, rule)| matches!(rule, Move(_)));
    open.into_iter().for_each(|(at, rule)| apply(conversion, at, rule));
    widen_window(conversion);
}

fn apply(conversion: &mut Conversion, at: usize, rule: Rule) {
    let key = conversion.key(at);
    match rule {
        Held | Move(_) if is_off(&key.value) && key.path.last().is_none_or(|name| name != "add_org_id_header") => {
            conversion.needless(at, NOT_IN_USE);
        }
        Keep => conversion.keep(at, None),
        Held => conversion.keep(at, Some(AT_THE_SWITCH)),
        Move(_) if key.path[0] == "overrides" => conversion.unsupported(at, "it cannot be set for one tenant"),
        Move(to) => conversion.put(at, path(&format!("config.{to}")), key.value.clone(), None),
        Unknown => conversion.unknown(at),
        Needless(why) => conversion.needless(at, why),
        Unsupported(why) => conversion.unsupported(at, why),
    }
}

/// The path of a tenant's limit as if it were in `limits_config`.
pub fn as_limit(path: &[String]) -> Path {
    match path {
        [overrides, _, limit @ ..] if overrides == "overrides" => [&["limits_config".to_owned()], limit].concat(),
        other => other.to_vec(),
    }
}

/// Loki takes entries that are up to half of `max_chunk_age` behind their stream.
fn widen_window(conversion: &mut Conversion) {
    let Some(at) = conversion.find("ingester.max_chunk_age") else { return };
    let window = conversion.key(at).value.as_str().and_then(skald_config::parse_duration).map(|age| age / 2);
    if let Some(window) = window.filter(|window| *window > skald_config::Limits::default().out_of_order_time_window) {
        conversion.put(at, path("config.limits_config.out_of_order_time_window"), skald_config::format_duration(window).into(), None);
    }
}
