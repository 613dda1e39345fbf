# Tidings in production on one server, with two processes of each service. docs/compose.md lists the
# commands. PostgreSQL, RabbitMQ and Redis or Valkey run elsewhere. A reverse proxy has the certificates
# (deploy/nginx/several-processes.conf); it finds the gateway on ports 8000 and 8001, push on 8014 and 8015, and
# the console on 8005.
#
# .env         names the installation, its image and its ports (docs/compose.md#the-file-env).
# tidings.env  contains your settings, with the list of optional services.
# secrets/     contains a file for each secret. Each service only gets its own files, and the shared ones.
#              Do not put symbolic links into it, because the containers cannot read files outside that folder.
#
# In .env, HOST_PORT_PUSH and HOST_PORT_CONSOLE set the local ports of these services. SMS_REPLICAS, CHAT_REPLICAS and
# OUTBOX_REPLICAS set the number of processes of these services, which is 2 by default.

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

# For containers that read and write your files, and those of user 10001.
x-as-root: &as-root
  user: root
  cap_add: [CHOWN, DAC_OVERRIDE, FOWNER]

x-connected: &connected
  <<: *container
  extra_hosts: ["host.docker.internal:host-gateway"] # for engines on this server

x-service: &service
  <<: *connected
  restart: unless-stopped
  stop_grace_period: 30s # more than TIDINGS_SHUTDOWN_SECONDS
  env_file: [tidings.env, deploy/compose/ports.env]
  environment:
    TIDINGS_SECRETS_FOLDER: /run/secrets
    TIDINGS_SERVICES_HOST: "{service}"
  depends_on:
    secrets: { condition: service_healthy }

x-tool: &tool
  <<: [*as-root, *connected]
  profiles: [tools]
  working_dir: /installation
  volumes: [".:/installation"]
  environment:
    TIDINGS_ADMIN_DATABASE_URL: # both from the shell
    TIDINGS_OLD_DATABASE_URL:
  healthcheck: { disable: true }

x-health: &health
  interval: 60s # `tidings health` starts Python, which costs more than an idle service
  retries: 2
  timeout: 5s
  start_period: 2m
  start_interval: 1s

services:
  gateway:
    <<: *service
    command: [run, gateway]
    volumes: ["secrets-gateway:/run/secrets"]
    ports: ["127.0.0.1:${HOST_PORT_GATEWAY:-8000-8001}:8000"] # one for each replica
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, gateway, --ready]
    deploy:
      replicas: 2
      resources: { limits: { cpus: "1", memory: 512M } }

  users:
    <<: *service
    command: [run, users]
    volumes: ["secrets-users:/run/secrets"]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, users, --ready]
    deploy:
      replicas: 2
      resources: { limits: { cpus: "1", memory: 512M } }

  templates:
    <<: *service
    command: [run, templates]
    volumes: ["secrets-templates:/run/secrets"]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, templates, --ready]
    deploy:
      replicas: 2
      resources: { limits: { cpus: "1", memory: 1G } }

  email:
    <<: *service
    command: [run, email]
    volumes: ["secrets-email:/run/secrets"]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, email, --ready]
    deploy:
      replicas: 2
      resources: { limits: { cpus: "1", memory: 512M } }

  # One more email process, because only one container can have the port of the bounce mailbox. It starts only with
  # HOST_PORT_BOUNCES in the file .env.
  bounces:
    <<: *service
    command: [run, email]
    volumes: ["secrets-email:/run/secrets"]
    ports: ["${HOST_PORT_BOUNCES:-25}:2525"]
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, email, --ready]
    deploy:
      replicas: 0${HOST_PORT_BOUNCES:+1}
      resources: { limits: { cpus: "1", memory: 512M } }

  push:
    <<: *service
    command: [run, push]
    volumes: ["secrets-push:/run/secrets"]
    ports: ["127.0.0.1:${HOST_PORT_PUSH:-8014-8015}:8004"] # one for each replica
    healthcheck:
      <<: *health
      test: [CMD, tidings, health, push, --ready]
    deploy:
      replicas: 2
      resources: { limits: { cpus: "1", memory: 512M } }

  # Compose cannot read TIDINGS_OPTIONAL_SERVICES, so these six always start, and are idle if it turns them off.
  console:
    <<: *service
    command: [run, console, --if-enabled]
    volumes: ["secrets-console:/run/secrets"]
    ports: ["127.0.0.1:${HOST_PORT_CONSOLE:-8005}:8005"]
    healthcheck:
      <<: *health
      test: [CMD-SHELL, "test -e /tmp/tidings-turned-off || tidings health console"]
    deploy:
      resources: { limits: { cpus: "1", memory: 256M } }

  intake:
    <<: *service
    command: [run, intake, --if-enabled]
    volumes: ["secrets-intake:/run/secrets"]
    ports: ["${HOST_PORT_SMTP:-587}:2587", "${HOST_PORT_SMTP_TLS:-465}:2465"]
    healthcheck:
      <<: *health
      test: [CMD-SHELL, "test -e /tmp/tidings-turned-off || tidings health intake"]
    deploy:
      resources: { limits: { cpus: "1", memory: 1G } }

  inbox:
    <<: *service
    command: [run, inbox, --if-enabled]
    volumes: ["secrets-inbox:/run/secrets"]
    healthcheck:
      <<: *health
      test: [CMD-SHELL, "test -e /tmp/tidings-turned-off || tidings health inbox --ready"]
    deploy:
      replicas: 2
      resources: { limits: { cpus: "1", memory: 512M } }

  sms:
    <<: *service
    command: [run, sms, --if-enabled]
    volumes: ["secrets-sms:/run/secrets"]
    healthcheck:
      <<: *health
      test: [CMD-SHELL, "test -e /tmp/tidings-turned-off || tidings health sms --ready"]
    deploy:
      replicas: ${SMS_REPLICAS:-2}
      resources: { limits: { cpus: "1", memory: 512M } }

  chat:
    <<: *service
    command: [run, chat, --if-enabled]
    volumes: ["secrets-chat:/run/secrets"]
    healthcheck:
      <<: *health
      test: [CMD-SHELL, "test -e /tmp/tidings-turned-off || tidings health chat --ready"]
    deploy:
      replicas: ${CHAT_REPLICAS:-2}
      resources: { limits: { cpus: "1", memory: 512M } }

  outbox:
    <<: *service
    command: [run, outbox, --if-enabled]
    volumes: ["secrets-outbox:/run/secrets"]
    healthcheck:
      <<: *health
      test: [CMD-SHELL, "test -e /tmp/tidings-turned-off || tidings health outbox"]
    deploy:
      replicas: ${OUTBOX_REPLICAS:-2}
      resources: { limits: { cpus: "1", memory: 512M } }

  # Copies the files of each service from secrets/ to its volume, and again when they change.
  secrets:
    <<: [*as-root, *container]
    restart: unless-stopped
    network_mode: none
    entrypoint: [sh, -ec]
    command:
      - |
        chown 10001:10001 /copies/*
        tidings secrets copy --from /secrets --to /copies
        touch /tmp/copied
        exec tidings secrets copy --from /secrets --to /copies --watch
    volumes:
      - ./secrets:/secrets:ro
      - secrets-gateway:/copies/gateway
      - secrets-users:/copies/users
      - secrets-templates:/copies/templates
      - secrets-email:/copies/email
      - secrets-push:/copies/push
      - secrets-console:/copies/console
      - secrets-intake:/copies/intake
      - secrets-inbox:/copies/inbox
      - secrets-sms:/copies/sms
      - secrets-chat:/copies/chat
      - secrets-outbox:/copies/outbox
    healthcheck:
      <<: *health
      test: [CMD, test, -e, /tmp/copied]

  # These three run only on request, such as: docker compose -f compose.production.yaml run --rm init secrets
  init:
    <<: *connected
    profiles: [init]
    entrypoint: [tidings, init]
    environment:
      TIDINGS_ADMIN_DATABASE_URL: # from the shell, for `init database`
      TIDINGS_TEMPLATES_URL: http://templates:8002 # for `init templates`, as is the secret
      TIDINGS_SERVICE_SECRET_FILE: /installation/secrets/service_secret
    working_dir: /installation
    volumes: ["./secrets:/installation/secrets"]

  backup:
    <<: *tool
    entrypoint: [tidings, backup]

  restore:
    <<: *tool
    entrypoint: [tidings, restore]

volumes:
  secrets-gateway:
  secrets-users:
  secrets-templates:
  secrets-email:
  secrets-push:
  secrets-console:
  secrets-intake:
  secrets-inbox:
  secrets-sms:
  secrets-chat:
  secrets-outbox:
