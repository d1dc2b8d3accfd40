# The logs of this machine, into a Skald (or a Loki) on port 3100. Any promtail configuration works in the place of this one.
# Start: skald-agent -config.file=deploy/agent.yaml      Watch: http://127.0.0.1:9080/targets
server:
  http_listen_address: 127.0.0.1
  http_listen_port: 9080

clients:
  - url: http://127.0.0.1:3100/loki/api/v1/push
    # If the server has access control, a token with the scope write:
    # bearer_token_file: /etc/skald/agent.token

# How far each file was sent; the spool stands beside it. Both have to survive a restart.
positions:
  filename: agent-data/positions.yaml

scrape_configs:
  - job_name: files
    static_configs:
      - labels:
          job: varlogs
          __path__: /var/log/**/{*.log,*log,messages}
          # Binary files that look like logs by their name.
          __path_exclude__: /var/log/{journal/**,lastlog,faillog,tallylog}

  - job_name: journal
    journal:
      max_age: 12h
      labels:
        job: systemd-journal
    relabel_configs:
      - source_labels: [__journal__systemd_unit]
        target_label: unit
      - source_labels: [__journal_priority_keyword]
        target_label: level
