# Prometheus rules for one installation of Tidings. docs/runbooks.md has a runbook for each alert, with the same name.
#
# severity: page   act now: notifications are rejected, late or stuck
#           ticket act within days
#
# Each ratio assumes a minimum number of events a second (clamp_min), so that a single failure in a quiet night does
# not raise an alert. The rules fit 16 emails an hour as well as 10,000 a minute.

groups:
  - name: tidings-objectives
    rules:
      # The share of requests to send notifications that got a 5xx, or took more than 2.5 s. The objective is 0.1 %.
      # Invalid requests (4xx) do not count.
      - record: tidings:accepting_failed:ratio
        labels: { window: 5m }
        expr: |
          (
            sum(rate(tidings_http_request_seconds_count{
              method="POST", route=~"/v1/notifications(/batch)?", status=~"2xx|5xx"}[5m]))
            - (sum(rate(tidings_http_request_seconds_bucket{
              method="POST", route=~"/v1/notifications(/batch)?", status="2xx", le="2.5"}[5m])) or vector(0))
          )
          / clamp_min(sum(rate(tidings_http_request_seconds_count{
            method="POST", route=~"/v1/notifications(/batch)?", status=~"2xx|5xx"}[5m])), 0.1)
      - record: tidings:accepting_failed:ratio
        labels: { window: 30m }
        expr: |
          (
            sum(rate(tidings_http_request_seconds_count{
              method="POST", route=~"/v1/notifications(/batch)?", status=~"2xx|5xx"}[30m]))
            - (sum(rate(tidings_http_request_seconds_bucket{
              method="POST", route=~"/v1/notifications(/batch)?", status="2xx", le="2.5"}[30m])) or vector(0))
          )
          / clamp_min(sum(rate(tidings_http_request_seconds_count{
            method="POST", route=~"/v1/notifications(/batch)?", status=~"2xx|5xx"}[30m])), 0.1)
      - record: tidings:accepting_failed:ratio
        labels: { window: 1h }
        expr: |
          (
            sum(rate(tidings_http_request_seconds_count{
              method="POST", route=~"/v1/notifications(/batch)?", status=~"2xx|5xx"}[1h]))
            - (sum(rate(tidings_http_request_seconds_bucket{
              method="POST", route=~"/v1/notifications(/batch)?", status="2xx", le="2.5"}[1h])) or vector(0))
          )
          / clamp_min(sum(rate(tidings_http_request_seconds_count{
            method="POST", route=~"/v1/notifications(/batch)?", status=~"2xx|5xx"}[1h])), 0.1)
      - record: tidings:accepting_failed:ratio
        labels: { window: 6h }
        expr: |
          (
            sum(rate(tidings_http_request_seconds_count{
              method="POST", route=~"/v1/notifications(/batch)?", status=~"2xx|5xx"}[6h]))
            - (sum(rate(tidings_http_request_seconds_bucket{
              method="POST", route=~"/v1/notifications(/batch)?", status="2xx", le="2.5"}[6h])) or vector(0))
          )
          / clamp_min(sum(rate(tidings_http_request_seconds_count{
            method="POST", route=~"/v1/notifications(/batch)?", status=~"2xx|5xx"}[6h])), 0.1)
      - record: tidings:accepting_failed:ratio
        labels: { window: 3d }
        expr: |
          (
            sum(rate(tidings_http_request_seconds_count{
              method="POST", route=~"/v1/notifications(/batch)?", status=~"2xx|5xx"}[3d]))
            - (sum(rate(tidings_http_request_seconds_bucket{
              method="POST", route=~"/v1/notifications(/batch)?", status="2xx", le="2.5"}[3d])) or vector(0))
          )
          / clamp_min(sum(rate(tidings_http_request_seconds_count{
            method="POST", route=~"/v1/notifications(/batch)?", status=~"2xx|5xx"}[3d])), 0.1)
      # Requests that failed within the last minutes. After an outage of seconds, such as a database failover, a ratio
      # may stay high for a long time. So a page also needs failures before and after those seconds.
      - record: tidings:accepting_failed:increase
        labels: { window: 2m }
        expr: |
          sum(increase(tidings_http_request_seconds_count{
            method="POST", route=~"/v1/notifications(/batch)?", status=~"2xx|5xx"}[2m]))
          - (sum(increase(tidings_http_request_seconds_bucket{
            method="POST", route=~"/v1/notifications(/batch)?", status="2xx", le="2.5"}[2m])) or vector(0))
      - record: tidings:accepting_failed:increase
        labels: { window: 10m }
        expr: |
          sum(increase(tidings_http_request_seconds_count{
            method="POST", route=~"/v1/notifications(/batch)?", status=~"2xx|5xx"}[10m]))
          - (sum(increase(tidings_http_request_seconds_bucket{
            method="POST", route=~"/v1/notifications(/batch)?", status="2xx", le="2.5"}[10m])) or vector(0))
      # The share of sent notifications that a provider accepted more than 30 s (critical), 5 min (normal) or 4 h (bulk)
      # after they were due. The objective is 1 %.
      - record: tidings:sent_late:ratio
        labels: { window: 5m }
        expr: |
          (
            sum by (channel, priority) (rate(tidings_due_to_sent_seconds_count[5m]))
            - sum by (channel, priority) (
              rate(tidings_due_to_sent_seconds_bucket{priority="critical", le="30.0"}[5m])
              or rate(tidings_due_to_sent_seconds_bucket{priority="normal", le="300.0"}[5m])
              or rate(tidings_due_to_sent_seconds_bucket{priority="bulk", le="14400.0"}[5m])
            )
          )
          / clamp_min(sum by (channel, priority) (rate(tidings_due_to_sent_seconds_count[5m])), 0.01)
      - record: tidings:sent_late:ratio
        labels: { window: 30m }
        expr: |
          (
            sum by (channel, priority) (rate(tidings_due_to_sent_seconds_count[30m]))
            - sum by (channel, priority) (
              rate(tidings_due_to_sent_seconds_bucket{priority="critical", le="30.0"}[30m])
              or rate(tidings_due_to_sent_seconds_bucket{priority="normal", le="300.0"}[30m])
              or rate(tidings_due_to_sent_seconds_bucket{priority="bulk", le="14400.0"}[30m])
            )
          )
          / clamp_min(sum by (channel, priority) (rate(tidings_due_to_sent_seconds_count[30m])), 0.01)
      - record: tidings:sent_late:ratio
        labels: { window: 1h }
        expr: |
          (
            sum by (channel, priority) (rate(tidings_due_to_sent_seconds_count[1h]))
            - sum by (channel, priority) (
              rate(tidings_due_to_sent_seconds_bucket{priority="critical", le="30.0"}[1h])
              or rate(tidings_due_to_sent_seconds_bucket{priority="normal", le="300.0"}[1h])
              or rate(tidings_due_to_sent_seconds_bucket{priority="bulk", le="14400.0"}[1h])
            )
          )
          / clamp_min(sum by (channel, priority) (rate(tidings_due_to_sent_seconds_count[1h])), 0.01)
      - record: tidings:sent_late:ratio
        labels: { window: 6h }
        expr: |
          (
            sum by (channel, priority) (rate(tidings_due_to_sent_seconds_count[6h]))
            - sum by (channel, priority) (
              rate(tidings_due_to_sent_seconds_bucket{priority="critical", le="30.0"}[6h])
              or rate(tidings_due_to_sent_seconds_bucket{priority="normal", le="300.0"}[6h])
              or rate(tidings_due_to_sent_seconds_bucket{priority="bulk", le="14400.0"}[6h])
            )
          )
          / clamp_min(sum by (channel, priority) (rate(tidings_due_to_sent_seconds_count[6h])), 0.01)
      - record: tidings:sent_late:ratio
        labels: { window: 3d }
        expr: |
          (
            sum by (channel, priority) (rate(tidings_due_to_sent_seconds_count[3d]))
            - sum by (channel, priority) (
              rate(tidings_due_to_sent_seconds_bucket{priority="critical", le="30.0"}[3d])
              or rate(tidings_due_to_sent_seconds_bucket{priority="normal", le="300.0"}[3d])
              or rate(tidings_due_to_sent_seconds_bucket{priority="bulk", le="14400.0"}[3d])
            )
          )
          / clamp_min(sum by (channel, priority) (rate(tidings_due_to_sent_seconds_count[3d])), 0.01)
      - alert: TidingsAcceptingFails
        expr: |
          max without (window) (
            tidings:accepting_failed:ratio{window="1h"} > 14.4 * 0.001
            and ignoring (window) tidings:accepting_failed:ratio{window="5m"} > 14.4 * 0.001
            or
            tidings:accepting_failed:ratio{window="6h"} > 6 * 0.001
            and ignoring (window) tidings:accepting_failed:ratio{window="30m"} > 6 * 0.001
          )
          and on () (
            tidings:accepting_failed:increase{window="2m"} > 0.5
            and max_over_time(tidings:accepting_failed:increase{window="2m"}[1h] offset 2m) > 0.5
            or
            tidings:accepting_failed:increase{window="10m"} > 0.5
            and max_over_time(tidings:accepting_failed:increase{window="10m"}[1h] offset 10m) > 0.5
          )
        for: 2m
        labels: { severity: page }
        annotations:
          summary: Requests to send notifications fail
          description: >-
            {{ $value | humanizePercentage }} of the requests to send notifications got a 5xx or took more than 2.5 s.
            At this rate, the error budget of a month is used up within days.
          runbook_url: docs/runbooks.md#tidingsacceptingfails
      - alert: TidingsAcceptingFails
        expr: absent(tidings_partitions_until_seconds)
        for: 5m
        labels: { severity: page, problem: no_gateway }
        annotations:
          summary: No gateway is responding
          description: >-
            Prometheus cannot read metrics from any gateway. Unless only Prometheus cannot reach them, no
            notifications can be sent.
          runbook_url: docs/runbooks.md#tidingsacceptingfails
      - alert: TidingsAcceptingFails
        expr: |
          max without (window) (
            tidings:accepting_failed:ratio{window="3d"} > 0.001
            and ignoring (window) tidings:accepting_failed:ratio{window="6h"} > 0.001
          )
        labels: { severity: ticket }
        annotations:
          summary: Too many requests to send notifications fail
          description: >-
            {{ $value | humanizePercentage }} of the requests to send notifications in three days got a 5xx or took
            more than 2.5 s. The objective is 0.1 %.
          runbook_url: docs/runbooks.md#tidingsacceptingfails
      - alert: TidingsSentLate
        expr: |
          max without (window) (
            tidings:sent_late:ratio{priority!="bulk", window="1h"} > 14.4 * 0.01
            and ignoring (window) tidings:sent_late:ratio{priority!="bulk", window="5m"} > 14.4 * 0.01
            or
            tidings:sent_late:ratio{priority!="bulk", window="6h"} > 6 * 0.01
            and ignoring (window) tidings:sent_late:ratio{priority!="bulk", window="30m"} > 6 * 0.01
          )
        labels: { severity: page }
        annotations:
          summary: Notifications are sent late ({{ $labels.channel }}, {{ $labels.priority }})
          description: >-
            {{ $value | humanizePercentage }} of the {{ $labels.priority }} notifications by {{ $labels.channel }}
            were sent too late.
          runbook_url: docs/runbooks.md#tidingssentlate
      - alert: TidingsSentLate
        expr: |
          max without (window) (
            tidings:sent_late:ratio{window="3d"} > 0.01
            and ignoring (window) tidings:sent_late:ratio{window="6h"} > 0.01
          )
        labels: { severity: ticket }
        annotations:
          summary: Too many notifications are sent late ({{ $labels.channel }}, {{ $labels.priority }})
          description: >-
            {{ $value | humanizePercentage }} of the {{ $labels.priority }} notifications by {{ $labels.channel }} in
            three days were sent too late. The objective is 1 %.
          runbook_url: docs/runbooks.md#tidingssentlate

  - name: tidings-faults
    interval: 15s
    rules:
      # The second retry comes within 84 s, so two failed attempts do not page. With a scrape every 15 s and
      # Alertmanager's group wait of 30 s, the page arrives within 165 s.
      - alert: TidingsCriticalNotSent
        expr: max by (channel) (tidings_critical_wait_seconds) > 75
        for: 30s
        labels: { severity: page }
        annotations:
          summary: Critical notifications wait for a provider ({{ $labels.channel }})
          description: >-
            A critical notification by {{ $labels.channel }}, such as a login code, was due {{ $value |
            humanizeDuration }} ago. No provider has confirmed it.
          runbook_url: docs/runbooks.md#tidingscriticalnotsent
      - alert: TidingsNotificationsWaiting
        expr: |
          max by (channel, priority) (tidings_oldest_waiting_seconds{priority="critical"}) > 3 * 60
          or max by (channel, priority) (tidings_oldest_waiting_seconds{priority="normal"}) > 15 * 60
        for: 1m
        labels: { severity: page }
        annotations:
          summary: A {{ $labels.priority }} notification by {{ $labels.channel }} is stuck
          description: >-
            The oldest {{ $labels.priority }} notification by {{ $labels.channel }} has been due for {{ $value |
            humanizeDuration }}, and no worker has tried to send it.
          runbook_url: docs/runbooks.md#tidingsnotificationswaiting
      - alert: TidingsNotificationsWaiting
        expr: max by (channel, priority) (tidings_oldest_waiting_seconds{priority="bulk"}) > 360 * 60
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: A bulk notification by {{ $labels.channel }} is stuck
          description: >-
            The oldest bulk notification by {{ $labels.channel }} has been due for {{ $value | humanizeDuration }},
            and no worker has tried to send it.
          runbook_url: docs/runbooks.md#tidingsnotificationswaiting
      # Notifications on hold. Without the user or template service, none can be sent.
      - alert: TidingsNotificationsWaiting
        expr: |
          max by (channel, priority, reason) (
            tidings_oldest_held_seconds{status="parked", priority="critical"} > 3 * 60
            or tidings_oldest_held_seconds{status="parked", priority="normal"} > 15 * 60
            or tidings_oldest_held_seconds{status="parked", reason="service_unavailable"} > 5 * 60
          )
        for: 1m
        labels: { severity: page, problem: on_hold }
        annotations:
          summary: Notifications are on hold ({{ $labels.channel }}, {{ $labels.priority }})
          description: >-
            The oldest {{ $labels.priority }} notification by {{ $labels.channel }} has been on hold for
            {{ $value | humanizeDuration }}. The reason is {{ $labels.reason }}.
          runbook_url: docs/runbooks.md#tidingsnotificationswaiting
      # Retries. With many notifications, some mailboxes are always full, so up to 1 % of the attempts
      # raise no alert.
      - alert: TidingsNotificationsWaiting
        expr: |
          max by (channel, priority, reason) (
            tidings_oldest_held_seconds{status="parked", priority="bulk"} > 6 * 3600
          )
          or
          max by (channel, priority, reason) (
            tidings_oldest_held_seconds{status="retrying", priority="critical"} > 30 * 60
            or tidings_oldest_held_seconds{status="retrying", priority="normal"} > 3 * 3600
            or tidings_oldest_held_seconds{status="retrying", priority="bulk"} > 12 * 3600
          )
          unless on (channel) (
            sum by (channel) (increase(tidings_delivery_outcomes_total{status="sent"}[1h])) > 1000
            unless on (channel) (
              sum by (channel) (increase(tidings_delivery_outcomes_total{status="retrying"}[1h]))
              > 0.01 * sum by (channel) (increase(tidings_delivery_outcomes_total[1h]))
            )
          )
        for: 1m
        labels: { severity: ticket, problem: retries }
        annotations:
          summary: Notifications have been retried for a long time ({{ $labels.channel }}, {{ $labels.priority }})
          description: >-
            The oldest {{ $labels.priority }} notification by {{ $labels.channel }} has been due for
            {{ $value | humanizeDuration }}. The reason is {{ $labels.reason }}.
          runbook_url: docs/runbooks.md#tidingsnotificationswaiting
      # Each finding of `tidings doctor` raises an alert, unless its subject already has an alert of its own.
      - record: tidings:findings_without_own_alert
        expr: |
          max by (area, subject, level) (tidings_doctor_findings)
          unless on (subject) (
            label_replace(max by (service) (tidings_service_answers) == 0, "subject", "$1", "service", "(.+)")
            or label_replace(max by (queue) (tidings_queue_consumers) == 0, "subject", "$1", "queue", "(.+)")
            or label_replace(
              max by (provider) (max_over_time(tidings_provider_state{state=~"open|paused"}[2m])) == 1,
              "subject", "$1", "provider", "(.+)")
            or (tidings_doctor_findings{subject=~"outbox table.*"} and on () ALERTS{alertname="TidingsOutboxStuck"})
            or (tidings_doctor_findings{subject=~"outbox rows.*"} and on () ALERTS{alertname="TidingsOutboxRejectsRows"})
          )
      # Strangers can cause findings in other areas, for example with forged webhooks, so those do not page.
      - alert: TidingsDoctorFindsProblem
        expr: tidings:findings_without_own_alert{level="error", area=~"services|broker"}
        for: 5m
        labels: { severity: page }
        annotations:
          summary: 'The doctor found a problem: {{ $labels.subject }} ({{ $labels.area }})'
          description: >-
            Run `tidings doctor`, or open the console's overview. Both show the {{ $labels.level }} and how to fix it.
          runbook_url: docs/runbooks.md#tidingsdoctorfindsproblem
      - alert: TidingsDoctorFindsProblem
        expr: |
          tidings:findings_without_own_alert
          unless tidings:findings_without_own_alert{level="error", area=~"services|broker"}
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: 'The doctor found a problem: {{ $labels.subject }} ({{ $labels.area }})'
          description: >-
            Run `tidings doctor`, or open the console's overview. Both show the {{ $labels.level }} and how to fix it.
          runbook_url: docs/runbooks.md#tidingsdoctorfindsproblem
      - alert: TidingsServiceDown
        expr: max by (service) (tidings_service_answers) == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: The {{ $labels.service }} service is down
          description: >-
            The {{ $labels.service }} service has not responded to any gateway for five minutes.
          runbook_url: docs/runbooks.md#tidingsservicedown
      # Two applications may give their tables the same name, so each relay has its own alert.
      - alert: TidingsOutboxStuck
        expr: max by (instance, table) (tidings_outbox_oldest_due_seconds) > 5 * 60
        for: 1m
        labels: { severity: page, problem: overdue }
        annotations:
          summary: The outbox {{ $labels.table }} is not being emptied
          description: >-
            A row has been due for {{ $value | humanizeDuration }}. Run `tidings doctor` to see why.
          runbook_url: docs/runbooks.md#tidingsoutboxstuck
      - alert: TidingsOutboxStuck
        expr: max by (instance, table) (tidings_outbox_usable) == 0
        for: 5m
        labels: { severity: page, problem: no_table }
        annotations:
          summary: The relay cannot use the outbox {{ $labels.table }}
          description: >-
            The application's database is not responding, or the table, its grant or its policy is missing.
          runbook_url: docs/runbooks.md#tidingsoutboxstuck
      # The shares of TidingsDeadLettersRising, because a rejected row is lost in the same way.
      - alert: TidingsOutboxRejectsRows
        expr: |
          sum by (instance) (increase(tidings_outbox_rejected_total[1h]))
          / sum by (instance) (increase(tidings_outbox_rejected_total[1h]) + increase(tidings_outbox_accepted_total[1h]))
          > 0.05 and sum by (instance) (increase(tidings_outbox_rejected_total[1h])) > 4.5
          or
          sum by (instance) (increase(tidings_outbox_rejected_total[1d]))
          / sum by (instance) (increase(tidings_outbox_rejected_total[1d]) + increase(tidings_outbox_accepted_total[1d]))
          > 0.5 and sum by (instance) (increase(tidings_outbox_rejected_total[1d])) > 2.5
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: Many rows of an outbox are rejected
          description: >-
            {{ $value | humanizePercentage }} of the recent rows were rejected, and are not sent.
          runbook_url: docs/runbooks.md#tidingsoutboxrejectsrows
      - alert: TidingsQueueWithoutConsumers
        expr: |
          max by (queue) (tidings_queue_messages) > 0
          and max by (queue) (tidings_queue_consumers) == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: Queue {{ $labels.queue }} has no consumers
          description: >-
            Messages in the queue: {{ $value }}. None of them is handled until a service consumes the queue.
          runbook_url: docs/runbooks.md#tidingsqueuewithoutconsumers
      - alert: TidingsQueueWithoutConsumers
        expr: absent(tidings_queue_consumers) and on () count(tidings_partitions_until_seconds)
        for: 5m
        labels: { severity: page, problem: no_broker }
        annotations:
          summary: No gateway can reach the broker
          description: >-
            The gateways respond, but cannot read the broker's queues. Notifications are accepted and wait in
            PostgreSQL.
          runbook_url: docs/runbooks.md#tidingsqueuewithoutconsumers
      # A gateway that cannot use Redis accepts each request without counting it.
      - alert: TidingsRedisDown
        expr: |
          sum(increase(tidings_limits_unchecked_total[15m]))
          > 0.5 * sum(increase(tidings_http_request_seconds_count{route=~"/v1/.+"}[15m]))
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: Redis is down, or too slow
          description: >-
            In the last 15 minutes, gateways could not use Redis for most of their requests. Notifications are sent,
            but limits do not apply, and notifications cannot be cancelled.
          runbook_url: docs/runbooks.md#tidingsredisdown
      - alert: TidingsDeadLettersRising
        expr: |
          sum(increase(tidings_dead_letters_total[1h]))
          / (sum(increase(tidings_dead_letters_total[1h])) + sum(increase(tidings_due_to_sent_seconds_count[1h])))
          > 0.05 and sum(increase(tidings_dead_letters_total[1h])) > 4.5
          or
          sum(increase(tidings_dead_letters_total[1d]))
          / (sum(increase(tidings_dead_letters_total[1d])) + sum(increase(tidings_due_to_sent_seconds_count[1d])))
          > 0.5 and sum(increase(tidings_dead_letters_total[1d])) > 2.5
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: Many notifications fail permanently
          description: >-
            {{ $value | humanizePercentage }} of the recently finished notifications became dead letters.
          runbook_url: docs/runbooks.md#tidingsdeadlettersrising
      - alert: TidingsBroadcastPaused
        expr: sum(increase(tidings_broadcasts_paused_total[15m])) > 0
        labels: { severity: ticket }
        annotations:
          summary: A broadcast was paused automatically
          description: >-
            Too many of its notifications failed, or its category, sender or audience is gone. Its other
            recipients wait until you resume or stop the broadcast.
          runbook_url: docs/runbooks.md#tidingsbroadcastpaused
      - alert: TidingsProviderResting
        expr: |
          max by (channel, provider) (max_over_time(tidings_provider_state{state=~"open|paused"}[2m])) == 1
          unless max by (channel, provider) (tidings_provider_credential_refused) == 1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.provider }} has been paused for ten minutes ({{ $labels.channel }})'
          description: >-
            Workers do not use {{ $labels.provider }}, because it is failing or asked for a pause. Other providers
            take over, if there are any.
          runbook_url: docs/runbooks.md#tidingsproviderresting
      - alert: TidingsCredentialRefused
        expr: max by (channel, provider) (tidings_provider_credential_refused) == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.provider }} rejects your account, your credentials, a sender or many recipients ({{ $labels.channel }})'
          description: >-
            Nothing is sent through {{ $labels.provider }} until you have corrected its key or account. If it only
            rejects a sender, this applies to the emails of this sender. If it rejects many recipients in a row,
            their notifications and those with the priority bulk wait.
          runbook_url: docs/runbooks.md#tidingscredentialrefused
      - alert: TidingsBouncesOrComplaints
        expr: |
          sum by (provider, kind) (increase(tidings_receipts_total{kind="hard_bounce"}[1d]))
          / on (provider) group_left clamp_min(
            sum by (provider) (increase(tidings_delivery_outcomes_total{channel="email", status="sent"}[1d])), 80)
          > 0.05
          or
          sum by (provider, kind) (increase(tidings_receipts_total{kind="complaint"}[1d]))
          / on (provider) group_left clamp_min(
            sum by (provider) (increase(tidings_delivery_outcomes_total{channel="email", status="sent"}[1d])), 1500)
          > 0.001
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: Too many emails through {{ $labels.provider }} end as {{ $labels.kind }}
          description: >-
            This applies to {{ $value | humanizePercentage }} of a day's emails. Above 5 % of bounces or 0.1 % of
            complaints, providers suspend senders, and mailboxes begin to treat their emails as spam.
          runbook_url: docs/runbooks.md#tidingsbouncesorcomplaints
      - alert: TidingsComplaintLimit
        expr: max by (split, name) (tidings_complaint_ratio) >= 0.003
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: Spam reports have reached the limit of Gmail and Yahoo ({{ $labels.split }} {{ $labels.name }})
          description: >-
            {{ $value | humanizePercentage }} of a day's emails were reported as spam. From 0.3 %, mailbox providers
            filter or reject a sender's emails.
          runbook_url: docs/runbooks.md#tidingscomplaintlimit
      - alert: TidingsSenderRefused
        expr: |
          sum by (provider) (increase(tidings_receipts_total{kind="sender_refused"}[1d]))
          / on (provider) clamp_min(
            sum by (provider) (increase(tidings_delivery_outcomes_total{channel="email", status="sent"}[1d])), 80)
          > 0.05
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: Mail servers reject your sender (through {{ $labels.provider }})
          description: >-
            {{ $value | humanizePercentage }} of a day's emails did not arrive because of your sender, domain or IP
            address. The recipients' addresses are not the cause.
          runbook_url: docs/runbooks.md#tidingssenderrefused
      - alert: TidingsNeighbouringNumbers
        expr: sum(increase(tidings_sms_neighbours_total[10m])) > 20
        labels: { severity: page }
        annotations:
          summary: Someone may be abusing your form for one-time passwords
          description: >-
            Within ten minutes, {{ $value | printf "%.0f" }} text messages were requested for phone numbers that differ
            from at least ten others only in the last three digits.
          runbook_url: docs/runbooks.md#tidingsneighbouringnumbers
      - alert: TidingsCallbacksFailing
        expr: max(tidings_callbacks_failing_seconds) > 15 * 60
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: A callback endpoint is failing
          description: >-
            An endpoint has failed for {{ $value | humanizeDuration }} without a success. Tidings keeps its events and
            sends them again, until the endpoint is suspended.
          runbook_url: docs/runbooks.md#tidingscallbacksfailing
      - alert: TidingsClockOrPartitions
        expr: abs(tidings_clock_seconds - timestamp(tidings_clock_seconds)) > 30
        for: 5m
        labels: { severity: ticket, problem: clock }
        annotations:
          summary: The clock of {{ $labels.instance }} is wrong
          description: >-
            It differs from the clock of Prometheus by {{ $value | humanizeDuration }}.
          runbook_url: docs/runbooks.md#tidingsclockorpartitions
      - alert: TidingsClockOrPartitions
        expr: max(tidings_notifications_outside_partitions) > 0
        for: 5m
        labels: { severity: ticket, problem: outside_partitions }
        annotations:
          summary: Notifications have no weekly partition
          description: >-
            Notifications with an id for a time without a partition: {{ $value }}. The clock of a gateway was far off.
          runbook_url: docs/runbooks.md#tidingsclockorpartitions
      - alert: TidingsClockOrPartitions
        expr: max(tidings_partitions_until_seconds) < time() + 14 * 86400
        for: 1h
        labels: { severity: ticket, problem: partitions_missing }
        annotations:
          summary: Partitions are not created in advance
          description: >-
            There should be partitions for the next four weeks. Without them, notifications are still accepted, but
            old ones cannot be dropped by the week.
          runbook_url: docs/runbooks.md#tidingsclockorpartitions
