# For promtool (tests/deploy/test_alerts.py): each alert is silent at one evaluation and fires at the next.

rule_files:
  - ../../deploy/chart/files/alerts.yaml
evaluation_interval: 1m

tests:
  - name: half of the requests fail
    interval: 1m
    input_series:
      - series: 'tidings_http_request_seconds_count{method="POST",route="/v1/notifications",status="2xx"}'
        values: 0+600x20 12000+300x200
      - series: 'tidings_http_request_seconds_bucket{method="POST",route="/v1/notifications",status="2xx",le="2.5"}'
        values: 0+600x20 12000+300x200
      - series: 'tidings_http_request_seconds_count{method="POST",route="/v1/notifications",status="5xx"}'
        values: 0x20 0+300x200
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 21m
        alertname: TidingsAcceptingFails
        exp_alerts: []
      - eval_time: 26m
        alertname: TidingsAcceptingFails
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: "Requests to send notifications fail"
              description: "10% of the requests to send notifications got a 5xx or took more than 2.5 s. At this rate, the error budget of a month is used up within days."
              runbook_url: docs/runbooks.md#tidingsacceptingfails
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: "Too many requests to send notifications fail"
              description: "5.787% of the requests to send notifications in three days got a 5xx or took more than 2.5 s. The objective is 0.1 %."
              runbook_url: docs/runbooks.md#tidingsacceptingfails
  - name: requests are answered, but too slowly
    interval: 1m
    input_series:
      - series: 'tidings_http_request_seconds_count{method="POST",route="/v1/notifications",status="2xx"}'
        values: 0+600x200
      - series: 'tidings_http_request_seconds_bucket{method="POST",route="/v1/notifications",status="2xx",le="2.5"}'
        values: 0+600x20 12000+0x200
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 20m
        alertname: TidingsAcceptingFails
        exp_alerts: []
      - eval_time: 25m
        alertname: TidingsAcceptingFails
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: "Requests to send notifications fail"
              description: "20% of the requests to send notifications got a 5xx or took more than 2.5 s. At this rate, the error budget of a month is used up within days."
              runbook_url: docs/runbooks.md#tidingsacceptingfails
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: "Too many requests to send notifications fail"
              description: "11.57% of the requests to send notifications in three days got a 5xx or took more than 2.5 s. The objective is 0.1 %."
              runbook_url: docs/runbooks.md#tidingsacceptingfails
  - name: the gateways are gone
    interval: 1m
    input_series:
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x10 stale
    alert_rule_test:
      - eval_time: 15m
        alertname: TidingsAcceptingFails
        exp_alerts: []
      - eval_time: 16m
        alertname: TidingsAcceptingFails
        exp_alerts:
          - exp_labels: { problem: no_gateway, severity: page }
            exp_annotations:
              summary: "No gateway is responding"
              description: "Prometheus cannot read metrics from any gateway. Unless only Prometheus cannot reach them, no notifications can be sent."
              runbook_url: docs/runbooks.md#tidingsacceptingfails
  - name: half of the critical emails are late
    interval: 1m
    input_series:
      - series: 'tidings_due_to_sent_seconds_count{channel="email",priority="critical"}'
        values: 0+60x200
      - series: 'tidings_due_to_sent_seconds_bucket{channel="email",priority="critical",le="30.0"}'
        values: 0+60x20 1200+30x200
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 21m
        alertname: TidingsSentLate
        exp_alerts:
          - exp_labels: { channel: email, priority: critical, severity: ticket }
            exp_annotations:
              summary: "Too many notifications are sent late (email, critical)"
              description: "2.315% of the critical notifications by email in three days were sent too late. The objective is 1 %."
              runbook_url: docs/runbooks.md#tidingssentlate
      - eval_time: 22m
        alertname: TidingsSentLate
        exp_alerts:
          - exp_labels: { channel: email, priority: critical, severity: page }
            exp_annotations:
              summary: "Notifications are sent late (email, critical)"
              description: "6.818% of the critical notifications by email were sent too late."
              runbook_url: docs/runbooks.md#tidingssentlate
          - exp_labels: { channel: email, priority: critical, severity: ticket }
            exp_annotations:
              summary: "Too many notifications are sent late (email, critical)"
              description: "3.472% of the critical notifications by email in three days were sent too late. The objective is 1 %."
              runbook_url: docs/runbooks.md#tidingssentlate
  - name: a login code waits for its provider, and another one gets through at its third attempt
    interval: 1m
    input_series:
      - series: 'tidings_critical_wait_seconds{channel="sms"}'
        values: 0x10 60+60x5
      - series: 'tidings_critical_wait_seconds{channel="email"}'
        values: 0x10 24 84 0x5
    alert_rule_test:
      - eval_time: 12m
        alertname: TidingsCriticalNotSent
        exp_alerts: []
      - eval_time: 13m
        alertname: TidingsCriticalNotSent
        exp_alerts:
          - exp_labels: { channel: sms, severity: page }
            exp_annotations:
              summary: "Critical notifications wait for a provider (sms)"
              description: "A critical notification by sms, such as a login code, was due 3m 0s ago. No provider has confirmed it."
              runbook_url: docs/runbooks.md#tidingscriticalnotsent
  - name: a critical notification is stuck
    interval: 1m
    input_series:
      - series: 'tidings_oldest_waiting_seconds{channel="push",priority="critical"}'
        values: 0x10 0+60x200
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 15m
        alertname: TidingsNotificationsWaiting
        exp_alerts: []
      - eval_time: 16m
        alertname: TidingsNotificationsWaiting
        exp_alerts:
          - exp_labels: { channel: push, priority: critical, severity: page }
            exp_annotations:
              summary: "A critical notification by push is stuck"
              description: "The oldest critical notification by push has been due for 5m 0s, and no worker has tried to send it."
              runbook_url: docs/runbooks.md#tidingsnotificationswaiting
  - name: a normal notification is stuck
    interval: 1m
    input_series:
      - series: 'tidings_oldest_waiting_seconds{channel="email",priority="normal"}'
        values: 0x10 0+60x200
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 27m
        alertname: TidingsNotificationsWaiting
        exp_alerts: []
      - eval_time: 28m
        alertname: TidingsNotificationsWaiting
        exp_alerts:
          - exp_labels: { channel: email, priority: normal, severity: page }
            exp_annotations:
              summary: "A normal notification by email is stuck"
              description: "The oldest normal notification by email has been due for 17m 0s, and no worker has tried to send it."
              runbook_url: docs/runbooks.md#tidingsnotificationswaiting
  - name: a bulk notification is stuck
    interval: 1m
    input_series:
      - series: 'tidings_oldest_waiting_seconds{channel="email",priority="bulk"}'
        values: 0x10 20700+60x200
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 27m
        alertname: TidingsNotificationsWaiting
        exp_alerts: []
      - eval_time: 28m
        alertname: TidingsNotificationsWaiting
        exp_alerts:
          - exp_labels: { channel: email, priority: bulk, severity: ticket }
            exp_annotations:
              summary: "A bulk notification by email is stuck"
              description: "The oldest bulk notification by email has been due for 6h 2m 0s, and no worker has tried to send it."
              runbook_url: docs/runbooks.md#tidingsnotificationswaiting
  - name: the workers of a lane are gone
    interval: 1m
    input_series:
      - series: 'tidings_queue_messages{queue="email.critical"}'
        values: 0x10 3x200
      - series: 'tidings_queue_consumers{queue="email.critical"}'
        values: 2x10 0x200
      - series: 'tidings_queue_messages{queue="push.queue"}'
        values: 0+0x200
      - series: 'tidings_queue_consumers{queue="push.queue"}'
        values: 0+0x200
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 15m
        alertname: TidingsQueueWithoutConsumers
        exp_alerts: []
      - eval_time: 16m
        alertname: TidingsQueueWithoutConsumers
        exp_alerts:
          - exp_labels: { queue: email.critical, severity: page }
            exp_annotations:
              summary: "Queue email.critical has no consumers"
              description: "Messages in the queue: 3. None of them is handled until a service consumes the queue."
              runbook_url: docs/runbooks.md#tidingsqueuewithoutconsumers
  - name: the broker is gone
    interval: 1m
    input_series:
      - series: 'tidings_queue_consumers{queue="email.critical"}'
        values: 2x10 stale
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 15m
        alertname: TidingsQueueWithoutConsumers
        exp_alerts: []
      - eval_time: 16m
        alertname: TidingsQueueWithoutConsumers
        exp_alerts:
          - exp_labels: { problem: no_broker, severity: page }
            exp_annotations:
              summary: "No gateway can reach the broker"
              description: "The gateways respond, but cannot read the broker's queues. Notifications are accepted and wait in PostgreSQL."
              runbook_url: docs/runbooks.md#tidingsqueuewithoutconsumers
  - name: a tenth becomes dead letters
    interval: 1m
    input_series:
      - series: 'tidings_dead_letters_total{queue="email.queue",reason="attempts_exhausted"}'
        values: 0x10 0+60x200
      - series: 'tidings_due_to_sent_seconds_count{channel="email",priority="normal"}'
        values: 0+540x200
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 25m
        alertname: TidingsDeadLettersRising
        exp_alerts: []
      - eval_time: 26m
        alertname: TidingsDeadLettersRising
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: "Many notifications fail permanently"
              description: "6.024% of the recently finished notifications became dead letters."
              runbook_url: docs/runbooks.md#tidingsdeadlettersrising
  - name: a broadcast is paused because of refusals
    interval: 1m
    input_series:
      - series: 'tidings_broadcasts_paused_total'
        values: 0x9 1x30
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x40
    alert_rule_test:
      - eval_time: 9m
        alertname: TidingsBroadcastPaused
        exp_alerts: []
      - eval_time: 10m
        alertname: TidingsBroadcastPaused
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: "A broadcast was paused automatically"
              description: "Too many of its notifications failed, or its category, sender or audience is gone. Its other recipients wait until you resume or stop the broadcast."
              runbook_url: docs/runbooks.md#tidingsbroadcastpaused
      - eval_time: 30m
        alertname: TidingsBroadcastPaused
        exp_alerts: []
  - name: a provider fails and is probed now and then
    interval: 1m
    input_series:
      - series: 'tidings_provider_state{channel="email",provider="relay",state="open"}'
        values: 0x10 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0
      - series: 'tidings_provider_state{channel="email",provider="relay",state="paused"}'
        values: 0+0x200
      - series: 'tidings_provider_credential_refused{channel="email",provider="relay"}'
        values: 0+0x200
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 20m
        alertname: TidingsProviderResting
        exp_alerts: []
      - eval_time: 21m
        alertname: TidingsProviderResting
        exp_alerts:
          - exp_labels: { channel: email, provider: relay, severity: ticket }
            exp_annotations:
              summary: "relay has been paused for ten minutes (email)"
              description: "Workers do not use relay, because it is failing or asked for a pause. Other providers take over, if there are any."
              runbook_url: docs/runbooks.md#tidingsproviderresting
  - name: a provider refuses a key
    interval: 1m
    input_series:
      - series: 'tidings_provider_credential_refused{channel="email",provider="relay"}'
        values: 0x10 1x200
      - series: 'tidings_provider_state{channel="email",provider="relay",state="open"}'
        values: 0x10 1x200
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 11m
        alertname: TidingsCredentialRefused
        exp_alerts: []
      - eval_time: 12m
        alertname: TidingsCredentialRefused
        exp_alerts:
          - exp_labels: { channel: email, provider: relay, severity: page }
            exp_annotations:
              summary: "relay rejects your account, your credentials, a sender or many recipients (email)"
              description: "Nothing is sent through relay until you have corrected its key or account. If it only rejects a sender, this applies to the emails of this sender. If it rejects many recipients in a row, their notifications and those with the priority bulk wait."
              runbook_url: docs/runbooks.md#tidingscredentialrefused
  - name: a tenth of the emails bounces
    interval: 1m
    input_series:
      - series: 'tidings_delivery_outcomes_total{channel="email",provider="ses",status="sent",reason=""}'
        values: 0+10x400
      - series: 'tidings_receipts_total{provider="ses",kind="hard_bounce"}'
        values: 0x10 0+1x400
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x400
    alert_rule_test:
      - eval_time: 27m
        alertname: TidingsBouncesOrComplaints
        exp_alerts: []
      - eval_time: 28m
        alertname: TidingsBouncesOrComplaints
        exp_alerts:
          - exp_labels: { kind: hard_bounce, provider: ses, severity: ticket }
            exp_annotations:
              summary: "Too many emails through ses end as hard_bounce"
              description: "This applies to 6.071% of a day's emails. Above 5 % of bounces or 0.1 % of complaints, providers suspend senders, and mailboxes begin to treat their emails as spam."
              runbook_url: docs/runbooks.md#tidingsbouncesorcomplaints
  - name: a DNS record of the sender is wrong
    interval: 1m
    input_series:
      - series: 'tidings_delivery_outcomes_total{channel="email",provider="ses",status="sent",reason=""}'
        values: 0+10x400
      - series: 'tidings_receipts_total{provider="ses",kind="sender_refused"}'
        values: 0x10 0+1x400
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x400
    alert_rule_test:
      - eval_time: 27m
        alertname: TidingsSenderRefused
        exp_alerts: []
      - eval_time: 28m
        alertname: TidingsSenderRefused
        exp_alerts:
          - exp_labels: { provider: ses, severity: ticket }
            exp_annotations:
              summary: "Mail servers reject your sender (through ses)"
              description: "6.071% of a day's emails did not arrive because of your sender, domain or IP address. The recipients' addresses are not the cause."
              runbook_url: docs/runbooks.md#tidingssenderrefused
  - name: a fraudster requests passwords for many numbers with one prefix
    interval: 1m
    input_series:
      - series: 'tidings_sms_neighbours_total{instance="sms:8008"}'
        values: 0x10 3+3x50
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x60
    alert_rule_test:
      - eval_time: 16m
        alertname: TidingsNeighbouringNumbers
        exp_alerts: []
      - eval_time: 17m
        alertname: TidingsNeighbouringNumbers
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: "Someone may be abusing your form for one-time passwords"
              description: "Within ten minutes, 21 text messages were requested for phone numbers that differ from at least ten others only in the last three digits."
              runbook_url: docs/runbooks.md#tidingsneighbouringnumbers
  - name: one reader of a hundred complains
    interval: 1m
    input_series:
      - series: 'tidings_delivery_outcomes_total{channel="email",provider="ses",status="sent",reason=""}'
        values: 0+100x400
      - series: 'tidings_receipts_total{provider="ses",kind="complaint"}'
        values: 0x10 0+1x400
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x400
    alert_rule_test:
      - eval_time: 17m
        alertname: TidingsBouncesOrComplaints
        exp_alerts: []
      - eval_time: 18m
        alertname: TidingsBouncesOrComplaints
        exp_alerts:
          - exp_labels: { kind: complaint, provider: ses, severity: ticket }
            exp_annotations:
              summary: "Too many emails through ses end as complaint"
              description: "This applies to 0.3889% of a day's emails. Above 5 % of bounces or 0.1 % of complaints, providers suspend senders, and mailboxes begin to treat their emails as spam."
              runbook_url: docs/runbooks.md#tidingsbouncesorcomplaints
  - name: the readers of one sender complain
    interval: 1m
    input_series:
      - series: 'tidings_complaint_ratio{split="sender",name="shop"}'
        values: 0.002x10 0.004x30
      - series: 'tidings_complaint_ratio{split="mailbox_provider",name="yahoo"}'
        values: 0.002x40
    alert_rule_test:
      - eval_time: 15m
        alertname: TidingsComplaintLimit
        exp_alerts: []
      - eval_time: 16m
        alertname: TidingsComplaintLimit
        exp_alerts:
          - exp_labels: { split: sender, name: shop, severity: ticket }
            exp_annotations:
              summary: "Spam reports have reached the limit of Gmail and Yahoo (sender shop)"
              description: "0.4% of a day's emails were reported as spam. From 0.3 %, mailbox providers filter or reject a sender's emails."
              runbook_url: docs/runbooks.md#tidingscomplaintlimit
  - name: an endpoint takes nothing any more
    interval: 1m
    input_series:
      - series: 'tidings_callbacks_failing_seconds'
        values: 0x10 0+60x200
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 27m
        alertname: TidingsCallbacksFailing
        exp_alerts: []
      - eval_time: 28m
        alertname: TidingsCallbacksFailing
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: "A callback endpoint is failing"
              description: "An endpoint has failed for 17m 0s without a success. Tidings keeps its events and sends them again, until the endpoint is suspended."
              runbook_url: docs/runbooks.md#tidingscallbacksfailing
  - name: a clock is a minute ahead
    interval: 1m
    input_series:
      - series: 'tidings_clock_seconds{instance="10.0.0.7:8003",job="email"}'
        values: 0+60x10 720+60x200
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 15m
        alertname: TidingsClockOrPartitions
        exp_alerts: []
      - eval_time: 16m
        alertname: TidingsClockOrPartitions
        exp_alerts:
          - exp_labels: { instance: "10.0.0.7:8003", job: email, problem: clock, severity: ticket }
            exp_annotations:
              summary: "The clock of 10.0.0.7:8003 is wrong"
              description: "It differs from the clock of Prometheus by 1m 0s."
              runbook_url: docs/runbooks.md#tidingsclockorpartitions
  - name: ids of next year were made
    interval: 1m
    input_series:
      - series: 'tidings_notifications_outside_partitions'
        values: 0x10 2x200
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 15m
        alertname: TidingsClockOrPartitions
        exp_alerts: []
      - eval_time: 16m
        alertname: TidingsClockOrPartitions
        exp_alerts:
          - exp_labels: { problem: outside_partitions, severity: ticket }
            exp_annotations:
              summary: "Notifications have no weekly partition"
              description: "Notifications with an id for a time without a partition: 2. The clock of a gateway was far off."
              runbook_url: docs/runbooks.md#tidingsclockorpartitions
  - name: no partition was made for weeks
    interval: 1m
    input_series:
      - series: 'tidings_partitions_until_seconds'
        values: 1210200x100
    alert_rule_test:
      - eval_time: 1h10m
        alertname: TidingsClockOrPartitions
        exp_alerts: []
      - eval_time: 1h11m
        alertname: TidingsClockOrPartitions
        exp_alerts:
          - exp_labels: { problem: partitions_missing, severity: ticket }
            exp_annotations:
              summary: "Partitions are not created in advance"
              description: "There should be partitions for the next four weeks. Without them, notifications are still accepted, but old ones cannot be dropped by the week."
              runbook_url: docs/runbooks.md#tidingsclockorpartitions
  - name: the user service has been down for ten minutes
    interval: 1m
    input_series:
      - series: 'tidings_service_answers{service="users"}'
        values: 1x10 0x20 1x100
      - series: 'tidings_service_answers{service="email"}'
        values: 1x130
      - series: 'tidings_oldest_held_seconds{channel="email",priority="bulk",status="parked",reason="service_unavailable"}'
        values: _x10 0+60x20 stale
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 15m
        alertname: TidingsServiceDown
        exp_alerts: []
      - eval_time: 16m
        alertname: TidingsNotificationsWaiting
        exp_alerts: []
      - eval_time: 20m
        alertname: TidingsServiceDown
        exp_alerts:
          - exp_labels: { service: users, severity: page }
            exp_annotations:
              summary: "The users service is down"
              description: "The users service has not responded to any gateway for five minutes."
              runbook_url: docs/runbooks.md#tidingsservicedown
      - eval_time: 20m
        alertname: TidingsNotificationsWaiting
        exp_alerts:
          - exp_labels: { channel: email, priority: bulk, reason: service_unavailable, severity: page, problem: on_hold }
            exp_annotations:
              summary: "Notifications are on hold (email, bulk)"
              description: "The oldest bulk notification by email has been on hold for 10m 0s. The reason is service_unavailable."
              runbook_url: docs/runbooks.md#tidingsnotificationswaiting
      - eval_time: 40m
        alertname: TidingsServiceDown
        exp_alerts: []
      - eval_time: 40m
        alertname: TidingsNotificationsWaiting
        exp_alerts: []
  - name: Redis is slow for a few requests, and later down
    interval: 1m
    input_series:
      - series: 'tidings_http_request_seconds_count{method="POST",route="/v1/notifications",status="2xx"}'
        values: 0+10x100
      - series: 'tidings_http_request_seconds_bucket{method="POST",route="/v1/notifications",status="2xx",le="2.5"}'
        values: 0+10x100
      - series: 'tidings_limits_unchecked_total'
        values: 0+4x40 160+20x60
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 40m
        alertname: TidingsRedisDown
        exp_alerts: []
      - eval_time: 60m
        alertname: TidingsRedisDown
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: "Redis is down, or too slow"
              description: "In the last 15 minutes, gateways could not use Redis for most of their requests. Notifications are sent, but limits do not apply, and notifications cannot be cancelled."
              runbook_url: docs/runbooks.md#tidingsredisdown
  - name: a notification is retried for hours, among 16 emails an hour and among 10,000 pushes a minute
    interval: 1m
    input_series:
      - series: 'tidings_oldest_held_seconds{channel="email",priority="normal",status="retrying",reason="provider_throttled"}'
        values: 10800+60x100
      - series: 'tidings_oldest_held_seconds{channel="push",priority="normal",status="retrying",reason="provider_throttled"}'
        values: 10800+60x100
      - series: 'tidings_delivery_outcomes_total{channel="email",provider="smtp",status="sent",reason=""}'
        values: 0+0.27x100
      - series: 'tidings_delivery_outcomes_total{channel="push",provider="fcm",status="sent",reason=""}'
        values: 0+10000x100
      - series: 'tidings_delivery_outcomes_total{channel="push",provider="fcm",status="retrying",reason="provider_throttled"}'
        values: 0+9x60 540+900x40
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x200
    alert_rule_test:
      - eval_time: 1m
        alertname: TidingsNotificationsWaiting
        exp_alerts: []
      - eval_time: 59m
        alertname: TidingsNotificationsWaiting
        exp_alerts:
          - exp_labels: { channel: email, priority: normal, reason: provider_throttled, severity: ticket, problem: retries }
            exp_annotations:
              summary: "Notifications have been retried for a long time (email, normal)"
              description: "The oldest normal notification by email has been due for 3h 59m 0s. The reason is provider_throttled."
              runbook_url: docs/runbooks.md#tidingsnotificationswaiting
      - eval_time: 80m
        alertname: TidingsNotificationsWaiting
        exp_alerts:
          - exp_labels: { channel: email, priority: normal, reason: provider_throttled, severity: ticket, problem: retries }
            exp_annotations:
              summary: "Notifications have been retried for a long time (email, normal)"
              description: "The oldest normal notification by email has been due for 4h 20m 0s. The reason is provider_throttled."
              runbook_url: docs/runbooks.md#tidingsnotificationswaiting
          - exp_labels: { channel: push, priority: normal, reason: provider_throttled, severity: ticket, problem: retries }
            exp_annotations:
              summary: "Notifications have been retried for a long time (push, normal)"
              description: "The oldest normal notification by push has been due for 4h 20m 0s. The reason is provider_throttled."
              runbook_url: docs/runbooks.md#tidingsnotificationswaiting
  - name: a database failover of five seconds pages nobody, even in a campaign of 10,000 a minute
    interval: 15s
    input_series:
      - series: 'tidings_http_request_seconds_count{method="POST",route="/v1/notifications",status="2xx"}'
        values: 0+2500x40 101700+2500x200
      - series: 'tidings_http_request_seconds_bucket{method="POST",route="/v1/notifications",status="2xx",le="2.5"}'
        values: 0+2500x40 101700+2500x200
      - series: 'tidings_http_request_seconds_count{method="POST",route="/v1/notifications",status="5xx"}'
        values: 0x40 1500 3000x200
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x400
    alert_rule_test:
      - eval_time: 11m
        alertname: TidingsAcceptingFails
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: "Too many requests to send notifications fail"
              description: "2.674% of the requests to send notifications in three days got a 5xx or took more than 2.5 s. The objective is 0.1 %."
              runbook_url: docs/runbooks.md#tidingsacceptingfails
      - eval_time: 13m
        alertname: TidingsAcceptingFails
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: "Too many requests to send notifications fail"
              description: "2.269% of the requests to send notifications in three days got a 5xx or took more than 2.5 s. The objective is 0.1 %."
              runbook_url: docs/runbooks.md#tidingsacceptingfails
      - eval_time: 15m
        alertname: TidingsAcceptingFails
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: "Too many requests to send notifications fail"
              description: "1.971% of the requests to send notifications in three days got a 5xx or took more than 2.5 s. The objective is 0.1 %."
              runbook_url: docs/runbooks.md#tidingsacceptingfails
      - eval_time: 20m
        alertname: TidingsAcceptingFails
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: "Too many requests to send notifications fail"
              description: "1.484% of the requests to send notifications in three days got a 5xx or took more than 2.5 s. The objective is 0.1 %."
              runbook_url: docs/runbooks.md#tidingsacceptingfails
      - eval_time: 40m
        alertname: TidingsAcceptingFails
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: "Too many requests to send notifications fail"
              description: "0.7459% of the requests to send notifications in three days got a 5xx or took more than 2.5 s. The objective is 0.1 %."
              runbook_url: docs/runbooks.md#tidingsacceptingfails
  - name: every request of a small installation fails
    interval: 15s
    input_series:
      - series: 'tidings_http_request_seconds_count{method="POST",route="/v1/notifications",status="2xx"}'
        values: 0+0x800
      - series: 'tidings_http_request_seconds_bucket{method="POST",route="/v1/notifications",status="2xx",le="2.5"}'
        values: 0+0x800
      - series: 'tidings_http_request_seconds_count{method="POST",route="/v1/notifications",status="5xx"}'
        values: 0x14 1x14 2x14 3x14 4x14 5x14 6x14 7x14 8x14 9x14 10x14 11x14 12x14 13x14 14x14 15x14 16x14 17x14 18x14 19x14 20x14 21x14 22x14 23x14 24x14 25x14 26x14 27x14 28x14 29x14 30x14 31x14 32x14
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x800
    alert_rule_test:
      - eval_time: 10m
        alertname: TidingsAcceptingFails
        exp_alerts: []
      - eval_time: 30m
        alertname: TidingsAcceptingFails
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: "Requests to send notifications fail"
              description: "2.222% of the requests to send notifications got a 5xx or took more than 2.5 s. At this rate, the error budget of a month is used up within days."
              runbook_url: docs/runbooks.md#tidingsacceptingfails
  - name: every email of a small installation fails permanently
    interval: 15s
    input_series:
      - series: 'tidings_dead_letters_total{queue="email.queue",reason="recipient_refused"}'
        values: 0x14 1x14 2x14 3x14 4x14 5x14 6x14 7x14 8x14 9x14 10x14 11x14 12x14 13x14 14x14 15x14 16x14 17x14 18x14 19x14 20x14 21x14 22x14 23x14 24x14 25x14 26x14 27x14 28x14 29x14 30x14 31x14 32x14
      - series: 'tidings_due_to_sent_seconds_count{channel="email",priority="normal"}'
        values: 0+0x800
      - series: 'tidings_partitions_until_seconds'
        values: 9999999x800
    alert_rule_test:
      - eval_time: 10m
        alertname: TidingsDeadLettersRising
        exp_alerts: []
      - eval_time: 40m
        alertname: TidingsDeadLettersRising
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: "Many notifications fail permanently"
              description: "100% of the recently finished notifications became dead letters."
              runbook_url: docs/runbooks.md#tidingsdeadlettersrising
  - name: The doctor finds problems, some of which have their own alerts
    interval: 1m
    input_series:
      - series: 'tidings_doctor_findings{instance="a",area="services",subject="intake certificate",level="error"}'
        values: 1x30 stale
      - series: 'tidings_doctor_findings{instance="b",area="services",subject="intake certificate",level="error"}'
        values: 1x30 stale
      - series: 'tidings_doctor_findings{instance="a",area="broker",subject="lost messages",level="error"}'
        values: 1x30 stale
      - series: 'tidings_doctor_findings{instance="a",area="providers",subject="webhooks of twilio",level="error"}'
        values: 1x30 stale
      - series: 'tidings_doctor_findings{instance="a",area="services",subject="inbox stream",level="warning"}'
        values: 1x30 stale
      - series: 'tidings_doctor_findings{instance="a",area="services",subject="intake",level="error"}'
        values: 1x30 stale
      - series: 'tidings_service_answers{service="intake"}'
        values: 0x40
      - series: 'tidings_doctor_findings{instance="a",area="broker",subject="sms.queue",level="error"}'
        values: 1x30 stale
      - series: 'tidings_queue_consumers{queue="sms.queue"}'
        values: 0x40
      - series: 'tidings_doctor_findings{instance="a",area="providers",subject="relay",level="warning"}'
        values: 1x30 stale
      - series: 'tidings_provider_state{channel="email",provider="relay",state="paused"}'
        values: 1x40
    alert_rule_test:
      - eval_time: 4m
        alertname: TidingsDoctorFindsProblem
        exp_alerts: []
      - eval_time: 5m
        alertname: TidingsDoctorFindsProblem
        exp_alerts:
          - exp_labels: { area: services, subject: intake certificate, level: error, severity: page }
            exp_annotations:
              summary: "The doctor found a problem: intake certificate (services)"
              description: "Run `tidings doctor`, or open the console's overview. Both show the error and how to fix it."
              runbook_url: docs/runbooks.md#tidingsdoctorfindsproblem
          - exp_labels: { area: broker, subject: lost messages, level: error, severity: page }
            exp_annotations:
              summary: "The doctor found a problem: lost messages (broker)"
              description: "Run `tidings doctor`, or open the console's overview. Both show the error and how to fix it."
              runbook_url: docs/runbooks.md#tidingsdoctorfindsproblem
      - eval_time: 14m
        alertname: TidingsDoctorFindsProblem
        exp_alerts:
          - exp_labels: { area: services, subject: intake certificate, level: error, severity: page }
            exp_annotations:
              summary: "The doctor found a problem: intake certificate (services)"
              description: "Run `tidings doctor`, or open the console's overview. Both show the error and how to fix it."
              runbook_url: docs/runbooks.md#tidingsdoctorfindsproblem
          - exp_labels: { area: broker, subject: lost messages, level: error, severity: page }
            exp_annotations:
              summary: "The doctor found a problem: lost messages (broker)"
              description: "Run `tidings doctor`, or open the console's overview. Both show the error and how to fix it."
              runbook_url: docs/runbooks.md#tidingsdoctorfindsproblem
      - eval_time: 15m
        alertname: TidingsDoctorFindsProblem
        exp_alerts:
          - exp_labels: { area: services, subject: intake certificate, level: error, severity: page }
            exp_annotations:
              summary: "The doctor found a problem: intake certificate (services)"
              description: "Run `tidings doctor`, or open the console's overview. Both show the error and how to fix it."
              runbook_url: docs/runbooks.md#tidingsdoctorfindsproblem
          - exp_labels: { area: broker, subject: lost messages, level: error, severity: page }
            exp_annotations:
              summary: "The doctor found a problem: lost messages (broker)"
              description: "Run `tidings doctor`, or open the console's overview. Both show the error and how to fix it."
              runbook_url: docs/runbooks.md#tidingsdoctorfindsproblem
          - exp_labels: { area: providers, subject: webhooks of twilio, level: error, severity: ticket }
            exp_annotations:
              summary: "The doctor found a problem: webhooks of twilio (providers)"
              description: "Run `tidings doctor`, or open the console's overview. Both show the error and how to fix it."
              runbook_url: docs/runbooks.md#tidingsdoctorfindsproblem
          - exp_labels: { area: services, subject: inbox stream, level: warning, severity: ticket }
            exp_annotations:
              summary: "The doctor found a problem: inbox stream (services)"
              description: "Run `tidings doctor`, or open the console's overview. Both show the warning and how to fix it."
              runbook_url: docs/runbooks.md#tidingsdoctorfindsproblem
      - eval_time: 32m
        alertname: TidingsDoctorFindsProblem
        exp_alerts: []
  - name: of four applications' relays, one is stuck, one has no database and one is dead
    interval: 1m
    input_series:
      - series: 'tidings_outbox_oldest_due_seconds{instance="shop:8009",table="tidings_outbox"}'
        values: 0+60x20
      - series: 'tidings_outbox_oldest_due_seconds{instance="wiki:8009",table="tidings_outbox"}'
        values: 0x20
      - series: 'tidings_outbox_usable{instance="wiki:8009",table="tidings_outbox"}'
        values: 1x20
      - series: 'tidings_outbox_usable{instance="crm:8009",table="tidings_outbox"}'
        values: 1 1 0x18
      - series: 'tidings_doctor_findings{area="services",subject="outbox table at crm:8009",level="error"}'
        values: _ _ 1x18
      - series: 'tidings_service_answers{service="outbox at blog:8009"}'
        values: 0x20
      - series: 'tidings_doctor_findings{area="services",subject="outbox at blog:8009",level="error"}'
        values: 1x20
    alert_rule_test:
      - eval_time: 6m
        alertname: TidingsOutboxStuck
        exp_alerts: []
      - eval_time: 7m
        alertname: TidingsOutboxStuck
        exp_alerts:
          - exp_labels: { instance: "shop:8009", table: tidings_outbox, problem: overdue, severity: page }
            exp_annotations:
              summary: "The outbox tidings_outbox is not being emptied"
              description: "A row has been due for 7m 0s. Run `tidings doctor` to see why."
              runbook_url: docs/runbooks.md#tidingsoutboxstuck
          - exp_labels: { instance: "crm:8009", table: tidings_outbox, problem: no_table, severity: page }
            exp_annotations:
              summary: "The relay cannot use the outbox tidings_outbox"
              description: "The application's database is not responding, or the table, its grant or its policy is missing."
              runbook_url: docs/runbooks.md#tidingsoutboxstuck
      - eval_time: 7m
        alertname: TidingsServiceDown
        exp_alerts:
          - exp_labels: { service: "outbox at blog:8009", severity: page }
            exp_annotations:
              summary: "The outbox at blog:8009 service is down"
              description: "The outbox at blog:8009 service has not responded to any gateway for five minutes."
              runbook_url: docs/runbooks.md#tidingsservicedown
      - eval_time: 20m
        alertname: TidingsDoctorFindsProblem
        exp_alerts: []
  - name: one relay rejects all its rows, and another one in a hundred
    interval: 1m
    input_series:
      - series: 'tidings_outbox_rejected_total{instance="shop:8009"}'
        values: 0+10x20
      - series: 'tidings_outbox_accepted_total{instance="shop:8009"}'
        values: 0x20
      - series: 'tidings_outbox_rejected_total{instance="wiki:8009"}'
        values: 0+10x20
      - series: 'tidings_outbox_accepted_total{instance="wiki:8009"}'
        values: 0+990x20
      - series: 'tidings_doctor_findings{area="services",subject="outbox rows at shop:8009",level="warning"}'
        values: 1x20
    alert_rule_test:
      - eval_time: 5m
        alertname: TidingsOutboxRejectsRows
        exp_alerts: []
      - eval_time: 6m
        alertname: TidingsOutboxRejectsRows
        exp_alerts:
          - exp_labels: { instance: "shop:8009", severity: ticket }
            exp_annotations:
              summary: "Many rows of an outbox are rejected"
              description: "100% of the recent rows were rejected, and are not sent."
              runbook_url: docs/runbooks.md#tidingsoutboxrejectsrows
      - eval_time: 20m
        alertname: TidingsDoctorFindsProblem
        exp_alerts: []
