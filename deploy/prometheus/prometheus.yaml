# What compose.yaml's Prometheus reads, and where it sends alerts. Each container of a service is found by its name in
# the DNS, so more of them (`docker compose up --scale email=3`) are read too.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [/etc/prometheus/alerts.yaml]

alerting:
  alertmanagers:
    - static_configs:
        - targets: [alertmanager:9093]

scrape_configs:
  - job_name: tidings
    authorization:
      credentials_file: /run/secrets/metrics_token
    dns_sd_configs:
      - { names: [gateway], type: A, port: 8000 }
      - { names: [users], type: A, port: 8001 }
      - { names: [templates], type: A, port: 8002 }
      - { names: [email], type: A, port: 8003 }
      - { names: [push], type: A, port: 8004 }
      - { names: [console], type: A, port: 8005 }
      - { names: [intake], type: A, port: 8006 }
      - { names: [inbox], type: A, port: 8007 }
      - { names: [sms], type: A, port: 8008 }
      - { names: [outbox], type: A, port: 8009 }
      - { names: [chat], type: A, port: 8010 }
