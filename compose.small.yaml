# The simplest way to production: all services of Tidings in one process, with PostgreSQL and Valkey beside it.
# docs/operating.md#one-process lists the commands, and links to the steps for splitting the process later.
#
# .env         sets STORAGE_PASSWORD, the password of PostgreSQL and Valkey.
# tidings.env  contains your settings. Start with a copy of deploy/systemd/tidings.env.
# secrets/     gets a file for each generated secret. It belongs to user 10001.

name: tidings

x-container: &container
  image: ${TIDINGS_IMAGE:-tidings}
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: [/tmp]
  volumes: ["./secrets:/run/secrets"]
  logging: { driver: local } # keeps 100 MB of each container

x-health: &health
  interval: 10s
  timeout: 5s
  start_period: 2m
  start_interval: 1s

services:
  tidings:
    <<: *container
    command: [run, all]
    restart: unless-stopped
    stop_grace_period: 30s # more than 1.35 times TIDINGS_SHUTDOWN_SECONDS
    env_file: [tidings.env]
    environment:
      TIDINGS_CACHE_URL: redis://:${STORAGE_PASSWORD:?Set it in the file .env}@valkey:6379/0
      TIDINGS_BROKER_URL_FILE: /run/secrets/broker_url
      TIDINGS_SERVICE_SECRET_FILE: /run/secrets/service_secret
      TIDINGS_METRICS_TOKEN_FILE: /run/secrets/metrics_token
      TIDINGS_GATEWAY_DATABASE_URL_FILE: /run/secrets/gateway_database_url
      TIDINGS_GATEWAY_BOOTSTRAP_API_KEY_FILE: /run/secrets/gateway_bootstrap_api_key
      TIDINGS_USERS_DATABASE_URL_FILE: /run/secrets/users_database_url
      TIDINGS_TEMPLATES_DATABASE_URL_FILE: /run/secrets/templates_database_url
      TIDINGS_INBOX_DATABASE_URL_FILE: /run/secrets/inbox_database_url
      TIDINGS_INBOX_URL: http://127.0.0.1:8007
      TIDINGS_INTAKE_URL: http://127.0.0.1:8006
      # Only with OUTBOX=yes in the file .env, and these two secrets (docs/reference/optional-services.md#the-outbox-relay)
      TIDINGS_OUTBOX_DATABASE_URL_FILE: ${OUTBOX:+/run/secrets/outbox_database_url}
      TIDINGS_OUTBOX_API_KEY_FILE: ${OUTBOX:+/run/secrets/outbox_api_key}
      TIDINGS_OUTBOX_URL: ${OUTBOX_URLS:-${OUTBOX:+http://127.0.0.1:8009}}
      TIDINGS_GATEWAY_CONSOLE_SERVICE_URL: http://127.0.0.1:8005
      TIDINGS_EMAIL_DKIM_KEY_FILE: /run/secrets/email_dkim_key
      TIDINGS_PUSH_VAPID_PRIVATE_KEY_FILE: /run/secrets/push_vapid_private_key
    ports: ["127.0.0.1:8000:8000", "127.0.0.1:8004:8004", "127.0.0.1:8005:8005", "587:2587", "465:2465"]
    # gateway, push, console, and SMTP for programs
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, all, --ready]
    depends_on:
      database: { condition: service_completed_successfully }
      valkey: { condition: service_healthy }

  # Each of these three does its step and ends. They keep what exists.
  secrets:
    <<: *container
    command: [init, secrets, --folder, /run/secrets]

  database:
    <<: *container
    command: [init, database, --broker, --folder, /run/secrets]
    environment:
      TIDINGS_ADMIN_DATABASE_URL: postgresql://postgres:${STORAGE_PASSWORD}@postgres:5432/tidings
    depends_on:
      secrets: { condition: service_completed_successfully }
      postgres: { condition: service_healthy }

  ready-made-templates:
    <<: *container
    command: [init, templates]
    environment:
      TIDINGS_TEMPLATES_URL: http://tidings:8002
      TIDINGS_SERVICE_SECRET_FILE: /run/secrets/service_secret
    depends_on:
      tidings: { condition: service_healthy }

  postgres:
    image: docker.io/library/postgres:17
    restart: unless-stopped
    command: [postgres, -c, max_connections=200] # enough for two processes of each service after a split
    environment:
      POSTGRES_DB: tidings
      POSTGRES_PASSWORD: ${STORAGE_PASSWORD}
    volumes: ["production-postgres:/var/lib/postgresql/data"]
    healthcheck:
      <<: *health
      # By TCP: the server that prepares a new database listens on its socket alone.
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, postgres]

  valkey:
    image: docker.io/valkey/valkey:8
    restart: unless-stopped
    command: [valkey-server, --appendonly, "yes", --maxmemory-policy, noeviction, --hash-max-listpack-value, "512", --requirepass, "${STORAGE_PASSWORD}"]
    environment:
      REDISCLI_AUTH: ${STORAGE_PASSWORD}
    volumes: ["production-valkey:/data"]
    healthcheck:
      <<: *health
      test: [CMD, valkey-cli, ping]

volumes:
  production-postgres:
  production-valkey:
