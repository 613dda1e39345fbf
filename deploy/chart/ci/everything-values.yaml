# Every switch is on.
image:
  repository: registry.example.com/tidings
publicUrl: https://notify.example.com
emailSender: Example <hello@mail.example.com>
settings:
  TIDINGS_EMAIL_SMTP_HOST: smtp.example.com
  TIDINGS_EMAIL_SMTP_USERNAME: tidings
  TIDINGS_LIMIT_NOTIFICATIONS_PER_MINUTE: 1000000
  TIDINGS_PUSH_VAPID_SUBJECT: mailto:ops@example.com
  OTEL_EXPORTER_OTLP_ENDPOINT: http://collector:4318
secrets:
  existing: tidings
pod:
  imagePullSecrets: [{ name: registry }]
  nodeSelector: { kubernetes.io/arch: arm64 }
migrations:
  job: true
optionalServices: [inbox, sms, chat, outbox]
readyMadeTemplates: true
ingress:
  enabled: true
  className: nginx
  annotations:
    nginx.ingress.kubernetes.io/proxy-body-size: 64m
  tlsSecret: notify-example-com
bounces:
  domain: bounces.example.com
smtp:
  serviceType: LoadBalancer
autoscaling:
  enabled: true
monitoring:
  serviceMonitor: true
  alerts: true
  dashboard: true
  labels: { release: prometheus }
