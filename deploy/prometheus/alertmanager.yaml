# Shows alerts at http://127.0.0.1:9093 and sends them nowhere: for that, give the receiver an email, Slack or PagerDuty
# configuration (https://prometheus.io/docs/alerting/latest/configuration/).
route:
  receiver: nobody
  # An alert that joins an existing group waits for up to five minutes, and a new group for 30 s.
  group_by: [alertname, severity, channel]

receivers:
  - name: nobody
