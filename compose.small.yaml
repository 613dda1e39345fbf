# The simplest way to production: all services of Tidings in one process, with PostgreSQL and Valkey beside it.
# docs/operating.md#one-process lists the commands, and links to the steps for splitting the process later.
#
# .env         names the installation, its image and its ports (docs/compose.md#the-file-env).
# tidings.env  contains your settings and secrets.
# secrets/     contains those that you prefer as files. User 10001 must be able to read them.

# Not COMPOSE_PROJECT_NAME, which would give the trial in compose.yaml the same name.
name: ${PROJECT_NAME:-tidings}

x-container: &container
  image: ${TIDINGS_IMAGE:-tidings}
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: [/tmp]
  logging: { driver: local } # keeps 100 MB of each container

x-health: &health
  interval: 60s # `tidings health` starts Python, which costs more than an idle service
  retries: 2
  timeout: 5s
  start_period: 2m
  start_interval: 1s

x-database-url: &database-url postgresql://postgres:${STORAGE_PASSWORD}@postgres:5432/tidings
x-cache-url: &cache-url redis://:${STORAGE_PASSWORD:?Run deploy/compose/prepare small}@valkey:6379/0

x-tool: &tool
  <<: *container
  profiles: [tools]
  # It reads and writes your files, and those of user 10001.
  user: root
  cap_add: [CHOWN, DAC_OVERRIDE, FOWNER]
  working_dir: /installation
  volumes: [".:/installation"]
  environment:
    TIDINGS_ADMIN_DATABASE_URL: *database-url
    TIDINGS_CACHE_URL: *cache-url
    TIDINGS_OLD_DATABASE_URL: # from the shell
  healthcheck: { disable: true }

x-storage: &storage
  restart: unless-stopped
  # Enough for deploy/compose/run-storage and the server. systemd gives Docker 90 s for all containers.
  stop_grace_period: 70s

services:
  tidings:
    <<: *container
    # deploy/compose/prepare sets this. An installation without it ran `run all`, whose ports must not close unnoticed.
    command:
      - "${TIDINGS_COMMAND:?The ports 8004 and 8005 are gone. Send their routes in your proxy to the port of the gateway,
        and then add TIDINGS_COMMAND=serve to .env (docs/upgrading.md)}"
    restart: unless-stopped
    stop_grace_period: 30s # more than 1.35 times TIDINGS_SHUTDOWN_SECONDS
    volumes: ["./secrets:/run/secrets"]
    env_file: [tidings.env, deploy/compose/ports.env]
    environment:
      DATABASE_URL: *database-url # not used if secrets/ has a role for each service
      TIDINGS_SECRETS_FOLDER: /run/secrets
      TIDINGS_CACHE_URL: *cache-url
    ports:
      - 127.0.0.1:${HOST_PORT_GATEWAY:-8000}:8000
      - ${HOST_PORT_SMTP:-587}:2587
      - ${HOST_PORT_SMTP_TLS:-465}:2465
      # Compose cannot leave out a port. Without the variable, this is any free local port, and nothing listens.
      - ${HOST_PORT_BOUNCES:-127.0.0.1:}:2525
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, all, --ready]
    depends_on:
      postgres: { condition: service_healthy }
      valkey: { condition: service_healthy }

  # These two run only on request: docker compose -f compose.small.yaml run --rm backup tidings.backup
  backup:
    <<: *tool
    # It has no dependencies, because `run` replaces those that have changed, such as before an upgrade.
    entrypoint: [tidings, backup]

  restore:
    <<: *tool
    # Restored secrets get the owner of their folder, and a new folder is still yours.
    entrypoint:
      - sh
      - -c
      - |
        [ -n "$$(ls -A secrets)" ] || chown 10001 secrets
        exec tidings restore --required-name tidings "$$@"
      - restore
    depends_on:
      postgres: { condition: service_healthy }
      valkey: { condition: service_healthy }

  postgres:
    <<: *storage
    image: docker.io/library/postgres:17
    command: [postgres, -c, max_connections=200] # enough for two processes of each service after a split
    environment:
      POSTGRES_DB: tidings
      POSTGRES_PASSWORD: ${STORAGE_PASSWORD}
    volumes:
      - production-postgres:/var/lib/postgresql/data
      - ./deploy/compose/run-storage:/usr/local/sbin/postgres:ro
    healthcheck:
      <<: *health
      # By TCP: the server that prepares a new database listens on its socket alone.
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, postgres]

  valkey:
    <<: *storage
    image: docker.io/valkey/valkey:8
    command: [valkey-server, --appendonly, "yes", --maxmemory-policy, noeviction, --hash-max-listpack-value, "512", --requirepass, "${STORAGE_PASSWORD}"]
    environment:
      REDISCLI_AUTH: ${STORAGE_PASSWORD}
    volumes:
      - production-valkey:/data
      - ./deploy/compose/run-storage:/usr/local/sbin/valkey-server:ro
    healthcheck:
      <<: *health
      test: [CMD, valkey-cli, ping]

volumes:
  production-postgres:
  production-valkey:
