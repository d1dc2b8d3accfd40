# The configuration of the measurement with a million streams: defaults, but no limit stands in the way of the load.
# Not for production. Give the data directory by flag: skald serve --config streams.yaml --data-dir <dir>

limits_config:
  ingestion_rate_mb: 10000
  ingestion_burst_size_mb: 10000
  max_global_streams_per_user: 0
  reject_old_samples: false
