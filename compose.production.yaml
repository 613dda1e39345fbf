# Tidings in production on one server: `docker compose -f compose.production.yaml up -d --wait`. PostgreSQL, RabbitMQ
# and Redis or Valkey run elsewhere. A reverse proxy has the certificates (docs/operating.md#reverse-proxy); it finds the
# gateway on ports 8000 and 8001, the push service on 8014 and 8015, and the console on 8005.
# Programs send emails over SMTP to ports 587 and 465 (docs/smtp.md).
#
# tidings.env  contains the settings that are not secret (docs/reference/settings.md), at least TIDINGS_PUBLIC_URL,
#              TIDINGS_CONSOLE_URL, TIDINGS_EMAIL_SENDER, TIDINGS_EMAIL_SMTP_HOST, TIDINGS_EMAIL_SMTP_USERNAME and
#              TIDINGS_PUSH_VAPID_SUBJECT.
# secrets/     contains a file for each secret listed at the end, which only user 10001 can read. `run --rm init
#              secrets` and `run --rm init database` write all but the last six. sms-providers.toml is only needed for
#              the service sms, and the last two only for the service outbox.

name: tidings

x-container: &container
  image: ${TIDINGS_IMAGE:-tidings}
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: [/tmp]
  logging: { driver: local } # keeps 100 MB of each container
  extra_hosts: ["host.docker.internal:host-gateway"] # for engines on this server

x-service: &service
  <<: *container
  restart: unless-stopped
  stop_grace_period: 30s # more than TIDINGS_SHUTDOWN_SECONDS
  env_file: [tidings.env]

x-health: &health
  interval: 10s
  timeout: 5s
  start_period: 2m
  start_interval: 1s

x-environment: &environment
  TIDINGS_SERVICE_SECRET_FILE: /run/secrets/service_secret
  TIDINGS_METRICS_TOKEN_FILE: /run/secrets/metrics_token
  TIDINGS_CACHE_URL_FILE: /run/secrets/cache_url
  TIDINGS_GATEWAY_URL: http://gateway:8000
  TIDINGS_USERS_URL: http://users:8001
  TIDINGS_TEMPLATES_URL: http://templates:8002
  TIDINGS_EMAIL_URL: http://email:8003
  TIDINGS_PUSH_URL: http://push:8004
  # The gateway accepts these channels if their variable has any value. `--profile inbox` does not set it.
  TIDINGS_INBOX_URL: ${COMPOSE_PROFILES:+http://inbox:8007}
  TIDINGS_SMS_URL: ${SMS_REPLICAS:+http://sms:8008}
  TIDINGS_CHAT_URL: ${CHAT_REPLICAS:+http://chat:8010}

services:
  gateway:
    <<: *service
    command: [run, gateway]
    environment:
      <<: *environment
      TIDINGS_BROKER_URL_FILE: /run/secrets/broker_url
      TIDINGS_GATEWAY_DATABASE_URL_FILE: /run/secrets/gateway_database_url
      TIDINGS_GATEWAY_BOOTSTRAP_API_KEY_FILE: /run/secrets/gateway_bootstrap_api_key
      TIDINGS_GATEWAY_CONSOLE_SERVICE_URL: http://console:8005
      TIDINGS_INTAKE_URL: http://intake:8006
      TIDINGS_OUTBOX_URL: ${OUTBOX_URLS:-${OUTBOX_REPLICAS:+http://outbox:8009}}
    secrets: [service_secret, metrics_token, cache_url, broker_url, gateway_database_url, gateway_bootstrap_api_key]
    ports: ["127.0.0.1:8000-8001:8000"] # one for each replica
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, gateway, --ready]
    deploy:
      replicas: 2
      resources: { limits: { cpus: "1", memory: 512M } }

  users:
    <<: *service
    command: [run, users]
    environment:
      <<: *environment
      TIDINGS_USERS_DATABASE_URL_FILE: /run/secrets/users_database_url
    secrets: [service_secret, metrics_token, cache_url, users_database_url]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, users, --ready]
    deploy:
      replicas: 2
      resources: { limits: { cpus: "1", memory: 512M } }

  templates:
    <<: *service
    command: [run, templates]
    environment:
      <<: *environment
      TIDINGS_TEMPLATES_DATABASE_URL_FILE: /run/secrets/templates_database_url
    secrets: [service_secret, metrics_token, cache_url, templates_database_url]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, templates, --ready]
    deploy:
      replicas: 2
      resources: { limits: { cpus: "1", memory: 1G } }

  email:
    <<: *service
    command: [run, email]
    environment:
      <<: *environment
      TIDINGS_BROKER_URL_FILE: /run/secrets/broker_url
      TIDINGS_EMAIL_DKIM_KEY_FILE: /run/secrets/email_dkim_key
      TIDINGS_EMAIL_SMTP_PASSWORD_FILE: /run/secrets/email_smtp_password
    secrets: [service_secret, metrics_token, cache_url, broker_url, email_dkim_key, email_smtp_password]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, email, --ready]
    deploy:
      replicas: 2
      resources: { limits: { cpus: "1", memory: 512M } }

  push:
    <<: *service
    command: [run, push]
    environment:
      <<: *environment
      TIDINGS_BROKER_URL_FILE: /run/secrets/broker_url
      TIDINGS_PUSH_VAPID_PRIVATE_KEY_FILE: /run/secrets/push_vapid_private_key
    secrets: [service_secret, metrics_token, cache_url, broker_url, push_vapid_private_key]
    ports: ["127.0.0.1:8014-8015:8004"] # one for each replica
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, push, --ready]
    deploy:
      replicas: 2
      resources: { limits: { cpus: "1", memory: 512M } }

  # Starts only with COMPOSE_PROFILES=inbox in the file .env. If its database role does not exist yet,
  # run `init database` again first.
  inbox:
    <<: *service
    profiles: [inbox]
    command: [run, inbox]
    environment:
      <<: *environment
      TIDINGS_BROKER_URL_FILE: /run/secrets/broker_url
      TIDINGS_INBOX_DATABASE_URL_FILE: /run/secrets/inbox_database_url
    secrets: [service_secret, metrics_token, cache_url, broker_url, inbox_database_url]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, inbox, --ready]
    deploy:
      replicas: 2
      resources: { limits: { cpus: "1", memory: 512M } }

  # Starts only with SMS_REPLICAS=2 in the file .env. It needs the file secrets/sms-providers.toml, and
  # TIDINGS_SMS_COUNTRIES in tidings.env. With SMS_REPLICAS=0, text messages are accepted and wait; to reject them,
  # remove the line.
  sms:
    <<: *service
    command: [run, sms]
    environment:
      <<: *environment
      TIDINGS_BROKER_URL_FILE: /run/secrets/broker_url
      TIDINGS_SMS_PROVIDERS_FILE: /run/secrets/sms_providers
    secrets: [service_secret, metrics_token, cache_url, broker_url, sms_providers]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, sms, --ready]
    deploy:
      replicas: ${SMS_REPLICAS:-0}
      resources: { limits: { cpus: "1", memory: 512M } }

  # Starts only with CHAT_REPLICAS=2 in the file .env. For Telegram, also set TELEGRAM_TOKEN_FILE there, to a file with
  # your bot's token.
  chat:
    <<: *service
    command: [run, chat]
    environment:
      <<: *environment
      TIDINGS_BROKER_URL_FILE: /run/secrets/broker_url
      TIDINGS_CHAT_TELEGRAM_TOKEN_FILE: ${TELEGRAM_TOKEN_FILE:+/run/secrets/chat_telegram_token}
    secrets: [service_secret, metrics_token, cache_url, broker_url, chat_telegram_token]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, chat, --ready]
    deploy:
      replicas: ${CHAT_REPLICAS:-0}
      resources: { limits: { cpus: "1", memory: 512M } }

  console:
    <<: *service
    command: [run, console]
    environment:
      TIDINGS_METRICS_TOKEN_FILE: /run/secrets/metrics_token
      TIDINGS_GATEWAY_URL: http://gateway:8000
    secrets: [metrics_token]
    ports: ["127.0.0.1:8005:8005"]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, console]
    deploy:
      resources: { limits: { cpus: "1", memory: 256M } }

  intake:
    <<: *service
    command: [run, intake]
    environment:
      TIDINGS_METRICS_TOKEN_FILE: /run/secrets/metrics_token
      TIDINGS_GATEWAY_URL: http://gateway:8000
    secrets: [metrics_token]
    ports: ["587:2587", "465:2465"]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, intake]
    deploy:
      resources: { limits: { cpus: "1", memory: 1G } }

  # Starts only with OUTBOX_REPLICAS=2 in the file .env, and needs its two secrets (docs/reference/optional-services.md#the-outbox-relay).
  outbox:
    <<: *service
    command: [run, outbox]
    environment:
      TIDINGS_METRICS_TOKEN_FILE: /run/secrets/metrics_token
      TIDINGS_GATEWAY_URL: http://gateway:8000
      TIDINGS_OUTBOX_DATABASE_URL_FILE: /run/secrets/outbox_database_url
      TIDINGS_OUTBOX_API_KEY_FILE: /run/secrets/outbox_api_key
    secrets: [metrics_token, outbox_database_url, outbox_api_key]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, outbox]
    deploy:
      replicas: ${OUTBOX_REPLICAS:-0}
      resources: { limits: { cpus: "1", memory: 512M } }

  # Runs only when it is asked to, such as: docker compose -f compose.production.yaml run --rm init secrets
  init:
    <<: *container
    profiles: [init]
    entrypoint: [tidings, init]
    environment:
      TIDINGS_ADMIN_DATABASE_URL: # from the shell, for `init database`
      TIDINGS_TEMPLATES_URL: http://templates:8002 # for `init templates`, as is the secret
      TIDINGS_SERVICE_SECRET_FILE: /installation/secrets/service_secret
    working_dir: /installation
    volumes: ["./secrets:/installation/secrets"]

secrets:
  chat_telegram_token: { file: "${TELEGRAM_TOKEN_FILE:-/dev/null}" }
  service_secret: { file: secrets/service_secret }
  metrics_token: { file: secrets/metrics_token }
  gateway_bootstrap_api_key: { file: secrets/gateway_bootstrap_api_key }
  push_vapid_private_key: { file: secrets/push_vapid_private_key }
  email_dkim_key: { file: secrets/email_dkim_key }
  gateway_database_url: { file: secrets/gateway_database_url }
  users_database_url: { file: secrets/users_database_url }
  templates_database_url: { file: secrets/templates_database_url }
  inbox_database_url: { file: secrets/inbox_database_url }
  broker_url: { file: secrets/broker_url }
  cache_url: { file: secrets/cache_url }
  sms_providers: { file: secrets/sms-providers.toml }
  email_smtp_password: { file: secrets/email_smtp_password }
  outbox_database_url: { file: secrets/outbox_database_url }
  outbox_api_key: { file: secrets/outbox_api_key }
