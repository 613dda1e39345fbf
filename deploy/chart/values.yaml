# You have to set the values without a default: image.repository, publicUrl, emailSender and secrets.
# Also name a mail server in `settings`, or add email_providers.toml to the secrets.

image:
  # Repository of your image, such as registry.example.com/tidings
  repository: ""
  # Default: the chart's appVersion. Set it if you have built the image yourself
  tag: ""
  # sha256:… runs exactly this image, whatever the tag says
  digest: ""
  pullPolicy: IfNotPresent

# Public address of the gateway, such as https://notify.example.com, for the links in messages
publicUrl: ""

# Public address of the console, such as https://console.example.com. It needs its own host name
consoleUrl: ""

# The sender (From) of emails, such as "Example <hello@mail.example.com>"
emailSender: ""

# Other variables of docs/reference/settings.md, OTEL_… and AWS_…, unless they are secret. For example:
#   TIDINGS_EMAIL_SMTP_HOST: smtp.example.com
#   TIDINGS_EMAIL_SMTP_USERNAME: tidings
# Put texts such as "0123456" and "NO" in quotes, or YAML changes them.
# TIDINGS_PUSH_VAPID_SUBJECT is the address of emailSender, unless you set it.
settings: {}

# Each key of the Secret is a file that is found by its name, such as email_smtp_password, sms_providers.toml or
# POSTMARK_SERVER_TOKEN. A pod gets only the files of its service, in /run/secrets/tidings.
# If your OpenTelemetry collector needs credentials, put them into the key OTEL_EXPORTER_OTLP_HEADERS.
secrets:
  # The name of a Secret in this namespace, for example from
  #   kubectl create secret generic tidings --from-file=secrets/
  # Tools that use `helm template`, such as Argo CD, cannot read an existing Secret, so they cannot warn you that a key
  # or the mail server's settings are missing.
  existing: ""
  # Or the values themselves, by key. The chart creates a Secret from them.
  values: {}
  # If the Secret also contains keys of other programs, list Tidings' keys here.
  # If you list keys of the existing Secret, pods get no others, and need no init container. A listed key that does not
  # begin with a service's name goes to every pod. But the console, the intake and the outbox relay never get
  # service_secret, broker_url or cache_url.
  keys: []

# Any of inbox, sms, chat and outbox. Their pages in docs/ name the secrets that they need.
# To remove an inbox that is running, list no-inbox.
optionalServices: []

# true: each installation and upgrade stores the ready-made templates that are missing, and Helm waits for that.
readyMadeTemplates: false

# With autoscaling, `replicas` of email, push, inbox, sms and chat has no effect.
# To turn off the console or the SMTP intake, set services.console.replicas or services.intake.replicas to 0.
services:
  gateway:
    replicas: 2
    resources: &resources
      requests: { cpu: 100m, memory: 256Mi }
      limits: { memory: 1Gi }
  users:
    replicas: 2
    resources: *resources
  templates:
    replicas: 2
    resources: *resources
  email:
    replicas: 2
    resources: *resources
  push:
    replicas: 2
    resources: *resources
  console:
    replicas: 1
    resources: *resources
  intake:
    replicas: 2
    resources: *resources
  inbox:
    replicas: 2
    resources: *resources
  sms:
    replicas: 2
    resources: *resources
  chat:
    replicas: 2
    resources: *resources
  outbox:
    replicas: 2
    resources: *resources

sms:
  # The countries of your users, such as [GB, IE], unless sms_providers.toml lists them. Norway needs quotes: "NO"
  countries: []

# How long current work may take to finish when a pod stops. Kubernetes waits three times as long, plus 15 seconds.
shutdownSeconds: 20

# Pods run with the user and group id 10001. true: the cluster assigns the ids, which OpenShift requires.
clusterAssignsIds: false

# Further fields of every pod's spec: imagePullSecrets, nodeSelector, tolerations, priorityClassName, …
pod: {}

migrations:
  # true: Jobs migrate the schemas, and services wait for them. false: each service migrates its own when it starts.
  job: false

ingress:
  enabled: false
  className: ""
  # The longest import has 64 MiB; for ingress-nginx that is
  #   nginx.ingress.kubernetes.io/proxy-body-size: 64m
  annotations: {}
  # A Secret with the certificate of the hosts of publicUrl and consoleUrl
  tlsSecret: ""

# The bounce mailbox, for providers that send no delivery reports. Point the MX record of its domain to the Service,
# which listens on port 25.
bounces:
  # Such as bounces.example.com
  domain: ""
  serviceType: LoadBalancer
  annotations: {}

# Ports 587 and 465, on which programs send emails over SMTP. For the certificate, add the keys intake_certificate and
# intake_key to `secrets`. Only the intake's pods get them.
smtp:
  # ClusterIP: only programs in the cluster can send. LoadBalancer: others can, too
  serviceType: ClusterIP
  annotations: {}

# KEDA starts and stops workers by the length of their queues in RabbitMQ. So the gateways publish whole backlogs
# (TIDINGS_GATEWAY_WINDOW_SIZE=0), and only a higher priority passes them: send large jobs as `bulk`.
autoscaling:
  enabled: false
  minReplicas: 2
  maxReplicas: 10
  # Number of waiting messages for each worker, for each priority
  waiting:
    critical: 50
    normal: 1000
    bulk: 10000

monitoring:
  # For the Prometheus operator. Your Prometheus may select them by label.
  serviceMonitor: false
  alerts: false
  # A ConfigMap that Grafana's sidecar loads
  dashboard: false
  labels: {}
