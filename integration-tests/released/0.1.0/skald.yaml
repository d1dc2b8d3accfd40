# With this the questions in answers.jsonl were asked.
auth_enabled: true
limits_config:
  reject_old_samples: false
  volume_enabled: true
