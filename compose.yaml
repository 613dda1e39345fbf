# Tidings on one machine, to try it in containers and to see its dashboard: `docker compose up --build`. The simulator
# replaces mail servers, push services and phones, so nothing leaves the machine. Only this machine can reach the ports.
#   http://127.0.0.1:8005  the console     http://127.0.0.1:8000         the API
#   http://127.0.0.1:8025  the simulator   http://127.0.0.1:3000         the dashboard (Grafana)
#   127.0.0.1:2587         SMTP            http://127.0.0.1:9090         metrics and alerts (Prometheus)
# A first email: docker compose run --rm cli send --to ada@example.com --category general --subject Hello --text "It works." --wait
# The first API key: docker compose exec gateway cat /run/secrets/gateway_bootstrap_api_key
# compose.small.yaml is the simplest way to production.

# The names of the project and its image differ from those of production, which may run beside it.
name: tidings-trial

x-container: &container
  image: tidings-simulator
  pull_policy: never # the service `secrets` builds it
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: [/tmp]
  volumes: ["secrets:/run/secrets"]

x-service: &service
  <<: *container
  restart: unless-stopped
  stop_grace_period: 30s
  depends_on:
    database: { condition: service_completed_successfully }
    rabbitmq: { condition: service_healthy }
    valkey: { condition: service_healthy }

x-health: &health
  interval: 60s # `tidings health` starts Python, which costs more than an idle service
  retries: 2
  timeout: 5s
  start_period: 2m
  start_interval: 1s

x-environment: &environment
  TIDINGS_ENVIRONMENT: development
  TIDINGS_SERVICE_SECRET_FILE: /run/secrets/service_secret
  TIDINGS_METRICS_TOKEN_FILE: /run/secrets/metrics_token
  TIDINGS_BROKER_URL: amqp://tidings:tidings@rabbitmq:5672/
  TIDINGS_CACHE_URL: redis://valkey:6379/0
  TIDINGS_GATEWAY_URL: http://gateway:8000
  TIDINGS_USERS_URL: http://users:8001
  TIDINGS_TEMPLATES_URL: http://templates:8002
  TIDINGS_EMAIL_URL: http://email:8003
  TIDINGS_EMAIL_SENDER: Tidings <hello@tidings.example>
  TIDINGS_PUSH_URL: http://push:8004
  TIDINGS_INBOX_URL: http://inbox:8007
  TIDINGS_SMS_URL: http://sms:8008
  TIDINGS_CHAT_URL: http://chat:8010
  TIDINGS_CHAT_HOSTS: simulator:8025

services:
  gateway:
    <<: *service
    command: [run, gateway]
    environment:
      <<: *environment
      TIDINGS_GATEWAY_DATABASE_URL_FILE: /run/secrets/gateway_database_url
      TIDINGS_GATEWAY_BOOTSTRAP_API_KEY_FILE: /run/secrets/gateway_bootstrap_api_key
      TIDINGS_GATEWAY_CONSOLE_SERVICE_URL: http://console:8005
      TIDINGS_INTAKE_URL: http://intake:8006
      TIDINGS_OUTBOX_URL: ${OUTBOX_REPLICAS:+http://outbox:8009}
    ports: ["127.0.0.1:8000:8000"]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, gateway, --ready]

  users:
    <<: *service
    command: [run, users]
    environment:
      <<: *environment
      TIDINGS_USERS_DATABASE_URL_FILE: /run/secrets/users_database_url
      TIDINGS_USERS_SENDER: Tidings <hello@tidings.example>
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, users, --ready]

  templates:
    <<: *service
    command: [run, templates]
    environment:
      <<: *environment
      TIDINGS_TEMPLATES_DATABASE_URL_FILE: /run/secrets/templates_database_url
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, templates, --ready]

  email:
    <<: *service
    command: [run, email]
    environment:
      <<: *environment
      TIDINGS_EMAIL_DKIM_KEY_FILE: /run/secrets/email_dkim_key
      TIDINGS_EMAIL_SMTP_HOST: simulator
      TIDINGS_EMAIL_SMTP_PORT: 1025
      TIDINGS_EMAIL_SMTP_TLS: none
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, email, --ready]

  push:
    <<: *service
    command: [run, push]
    environment:
      <<: *environment
      TIDINGS_PUSH_FCM_CREDENTIALS_FILE: /run/secrets/fcm_service_account.json
      TIDINGS_PUSH_FCM_URL: http://simulator:8025/fcm
      TIDINGS_PUSH_VAPID_PRIVATE_KEY_FILE: /run/secrets/push_vapid_private_key
      TIDINGS_PUSH_VAPID_SUBJECT: mailto:hello@tidings.example
      TIDINGS_PUSH_WEBPUSH_HOSTS: simulator:8025
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, push, --ready]
    depends_on:
      simulator: { condition: service_healthy }
      rabbitmq: { condition: service_healthy }
      valkey: { condition: service_healthy }

  inbox:
    <<: *service
    command: [run, inbox]
    environment:
      <<: *environment
      TIDINGS_INBOX_DATABASE_URL_FILE: /run/secrets/inbox_database_url
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, inbox, --ready]

  sms:
    <<: *service
    command: [run, sms]
    environment:
      <<: *environment
      SIMULATOR_URL: http://simulator:8025
      TIDINGS_SMS_COUNTRIES: GB,US
      TIDINGS_SMS_PROVIDERS_FILE: /etc/tidings/sms-providers.toml
    volumes:
      - secrets:/run/secrets
      - ./src/tidings/cli/up/sms-providers.toml:/etc/tidings/sms-providers.toml:ro
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, sms, --ready]

  chat:
    <<: *service
    command: [run, chat]
    environment:
      <<: *environment
      TIDINGS_CHAT_TELEGRAM_TOKEN: "123456:simulator-key"
      TIDINGS_CHAT_TELEGRAM_URL: http://simulator:8025/chat/telegram
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, chat, --ready]

  console:
    <<: *container
    restart: unless-stopped
    command: [run, console]
    environment:
      TIDINGS_ENVIRONMENT: development
      TIDINGS_METRICS_TOKEN_FILE: /run/secrets/metrics_token
      TIDINGS_GATEWAY_URL: http://gateway:8000
      TIDINGS_CONSOLE_INBOX_URL: http://127.0.0.1:8025
    ports: ["127.0.0.1:8005:8005"]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, console]
    depends_on:
      # `up --wait` fails if a container ends that no other waits for.
      ready-made-templates: { condition: service_completed_successfully }

  intake:
    <<: *container
    restart: unless-stopped
    command: [run, intake]
    environment:
      TIDINGS_ENVIRONMENT: development
      TIDINGS_METRICS_TOKEN_FILE: /run/secrets/metrics_token
      TIDINGS_GATEWAY_URL: http://gateway:8000
      TIDINGS_INTAKE_LOGIN_WITHOUT_TLS: "true" # the port is only published on this machine
    ports: ["127.0.0.1:2587:2587"]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, intake]
    depends_on:
      secrets: { condition: service_completed_successfully }

  # Starts only with OUTBOX_REPLICAS=1 and TIDINGS_OUTBOX_DATABASE_URL in the file .env. It uses the first API key.
  outbox:
    <<: *container
    restart: unless-stopped
    command: [run, outbox]
    environment:
      TIDINGS_ENVIRONMENT: development
      TIDINGS_METRICS_TOKEN_FILE: /run/secrets/metrics_token
      TIDINGS_GATEWAY_URL: http://gateway:8000
      TIDINGS_OUTBOX_DATABASE_URL: ${TIDINGS_OUTBOX_DATABASE_URL:-}
      TIDINGS_OUTBOX_TABLE: ${TIDINGS_OUTBOX_TABLE:-}
      TIDINGS_OUTBOX_API_KEY_FILE: /run/secrets/gateway_bootstrap_api_key
    extra_hosts: ["host.docker.internal:host-gateway"] # for a database on this machine
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, outbox]
    deploy:
      replicas: ${OUTBOX_REPLICAS:-0}
    depends_on:
      secrets: { condition: service_completed_successfully }

  simulator:
    <<: *container
    restart: unless-stopped
    command: [run, simulator]
    environment:
      # The name by which the push service reaches it: it is in the service account that the simulator makes.
      TIDINGS_HOST: simulator
      TIDINGS_SIMULATOR_SERVICE_ACCOUNT_FILE: /run/secrets/fcm_service_account.json
      TIDINGS_GATEWAY_URL: http://gateway:8000
      TIDINGS_SIMULATOR_DEMO_API_KEY_FILE: /run/secrets/gateway_bootstrap_api_key
    ports: ["127.0.0.1:8025:8025"]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, simulator]
    depends_on:
      secrets: { condition: service_completed_successfully }

  # Each of these three services does one step and ends. Existing secrets and data do not change.
  secrets:
    <<: *container
    # Only here, because Docker can fail if several services build an image with the same name.
    build: { context: ., target: simulator, args: [BUILD_VERSION] }
    command: [init, secrets, --folder, /run/secrets]

  database:
    <<: *container
    command: [init, database, --folder, /run/secrets]
    environment:
      TIDINGS_ADMIN_DATABASE_URL: postgresql://postgres:tidings@postgres:5432/tidings
    depends_on:
      secrets: { condition: service_completed_successfully }
      postgres: { condition: service_healthy }

  ready-made-templates:
    <<: *container
    command: [init, templates]
    environment:
      TIDINGS_TEMPLATES_URL: http://templates:8002
      TIDINGS_SERVICE_SECRET_FILE: /run/secrets/service_secret
    depends_on:
      gateway: { condition: service_healthy }
      users: { condition: service_healthy }
      templates: { condition: service_healthy }

  # The command `tidings`, with the first API key. Its profile keeps `docker compose up` from starting it.
  cli:
    <<: *container
    profiles: [cli]
    command: [--help] # instead of the image's `serve`
    environment:
      TIDINGS_URL: http://gateway:8000
      TIDINGS_API_KEY_FILE: /run/secrets/gateway_bootstrap_api_key
    depends_on:
      ready-made-templates: { condition: service_completed_successfully }

  postgres:
    image: docker.io/library/postgres:17
    restart: unless-stopped
    environment:
      POSTGRES_DB: tidings
      POSTGRES_PASSWORD: tidings
    volumes: ["postgres:/var/lib/postgresql/data"]
    healthcheck:
      <<: *health
      # By TCP: the server that prepares a new database listens on its socket alone.
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, postgres]

  rabbitmq:
    image: docker.io/library/rabbitmq:4
    restart: unless-stopped
    # As root, an early health check would create a cookie file that the server cannot read.
    user: rabbitmq
    # The node's data belongs to its name.
    hostname: rabbitmq
    environment:
      RABBITMQ_DEFAULT_USER: tidings
      RABBITMQ_DEFAULT_PASS: tidings
      # Else what was leaving a waiting queue when the server died goes on after 3 minutes.
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: -rabbit dead_letter_worker_publisher_confirm_timeout 5000
    volumes: ["rabbitmq:/var/lib/rabbitmq"]
    healthcheck:
      <<: *health
      timeout: 20s
      test: [CMD, rabbitmq-diagnostics, --quiet, check_port_connectivity]

  valkey:
    image: docker.io/valkey/valkey:8
    restart: unless-stopped
    command: [valkey-server, --appendonly, "yes", --maxmemory-policy, noeviction, --hash-max-listpack-value, "512"]
    volumes: ["valkey:/data"]
    healthcheck:
      <<: *health
      test: [CMD, valkey-cli, ping]

  prometheus:
    image: docker.io/prom/prometheus:v3.5.0
    restart: unless-stopped
    # The owner of the secrets, of which it reads the token for metrics.
    user: "10001:10001"
    command: [--config.file=/etc/prometheus/prometheus.yaml, --storage.tsdb.path=/tmp/metrics]
    tmpfs: [/tmp]
    volumes:
      - secrets:/run/secrets:ro
      - ./deploy/prometheus/prometheus.yaml:/etc/prometheus/prometheus.yaml:ro
      - ./deploy/chart/files/alerts.yaml:/etc/prometheus/alerts.yaml:ro
    ports: ["127.0.0.1:9090:9090"]
    depends_on:
      secrets: { condition: service_completed_successfully }

  alertmanager:
    image: docker.io/prom/alertmanager:v0.28.1
    restart: unless-stopped
    command: [--config.file=/etc/alertmanager/alertmanager.yaml, --storage.path=/alertmanager]
    volumes: ["./deploy/prometheus/alertmanager.yaml:/etc/alertmanager/alertmanager.yaml:ro"]
    ports: ["127.0.0.1:9093:9093"]

  grafana:
    image: docker.io/grafana/grafana:12.1.0
    restart: unless-stopped
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Editor
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/grafana/dashboards/tidings.json
    volumes:
      - ./deploy/grafana/datasource.yaml:/etc/grafana/provisioning/datasources/tidings.yaml:ro
      - ./deploy/grafana/dashboards.yaml:/etc/grafana/provisioning/dashboards/tidings.yaml:ro
      - ./deploy/chart/files/dashboard.json:/var/lib/grafana/dashboards/tidings.json:ro
    ports: ["127.0.0.1:3000:3000"]

# These names keep the data of earlier trials. Production's volumes have other names.
volumes:
  secrets: { name: tidings_secrets }
  postgres: { name: tidings_postgres }
  rabbitmq: { name: tidings_rabbitmq }
  valkey: { name: tidings_valkey }
