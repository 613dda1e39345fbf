# The manual as a website: `make docs`. scripts/site/hooks.py adapts the pages, which are written for the repository.
site_name: Tidings
site_description: Self-hosted notifications, with proof that none was lost.
site_url: !ENV [SITE_URL, ""]
strict: true
hooks: [scripts/site/hooks.py, scripts/site/check.py]
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false
  logo: assets/icon.svg
  favicon: assets/icon.svg
  features:
    - content.code.copy
    - content.tabs.link
    - navigation.footer
    - navigation.sections
    - navigation.tabs
    - navigation.top
    - search.highlight
    - toc.follow
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: custom
      accent: custom
      toggle: { icon: material/weather-night, name: Switch to dark }
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: custom
      accent: custom
      toggle: { icon: material/weather-sunny, name: Switch to light }
extra_css: [assets/site.css]
extra:
  generator: false
  # Without it, links to source files become plain text.
  source_url: !ENV [SOURCE_URL, ""]

plugins:
  - search:
      # scripts/site/search.js ranks the results.
      pipeline: [stopWordFilter, stemmer]
      # Settings, codes and paths stay whole. Methods are left out, or `POST` would find PostgreSQL.
      # So is the prefix of a setting, because TIDINGS_X and TIDINGS_GATEWAY_X are the same one.
      separator: "[\\s\\-,:;=!?()\\[\\]\"`]+|\\.(?!\\d)|\\b(?:GET|POST|PUT|PATCH|DELETE)\\b|\
        TIDINGS_(?:(?:GATEWAY|USERS|TEMPLATES|EMAIL|PUSH|INBOX|SMS|CHAT|CONSOLE|INTAKE|OUTBOX)_(?=\\w+_))?|tidings_"

markdown_extensions:
  - toc: { permalink: true }
  - pymdownx.highlight
  - pymdownx.magiclink
  - pymdownx.superfences:
      custom_fences:
        - { name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format "" }
  - pymdownx.tabbed: { alternate_style: true }

nav:
  - Start:
      - Overview: index.md
      - Quick start: quick-start.md
      - concepts.md
      - tutorial.md
      - install.md
      - first-email.md
      - existing-application.md
      - moving-in.md
      - non-goals.md
      - stability.md
      - Recipes:
          - recipes/password-reset.md
          - recipes/comments.md
          - recipes/workspaces.md
          - recipes/reminders.md
          - recipes/announcement.md
      - Your application:
          - python.md
          - django.md
          - typescript.md
          - other-languages.md
          - testing.md
  - Guides:
      - Send:
          - sending.md
          - templates.md
          - scheduling.md
          - topics.md
          - digests.md
          - senders.md
          - outbox.md
          - smtp.md
      - Users:
          - users.md
          - preferences.md
          - importing.md
          - audiences.md
          - broadcasts.md
      - Channels:
          - email.md
          - inbox.md
          - push.md
          - web-push.md
          - sms.md
          - chat.md
          - own-provider.md
      - Track:
          - tracking.md
          - not-delivered.md
          - callbacks.md
          - dead-letters.md
          - results.md
          - console.md
  - Operate:
      - operating.md
      - administration.md
      - monitoring.md
      - doctor.md
      - backup.md
      - Upgrading:
          - upgrading.md
          - To 1.4: upgrading/1.4.md
          - To 1.3: upgrading/1.3.md
          - To 1.2: upgrading/1.2.md
          - To 1.1: upgrading/1.1.md
          - From a build before 1.0: upgrading/before-1-0.md
      - runbooks.md
      - proof.md
      - performance.md
  - Reference:
      - HTTP API:
          - Overview: reference/api/README.md
          - Notifications API: reference/api/notifications.md
          - Users API: reference/api/users.md
          - Templates API: reference/api/templates.md
          - Broadcasts API: reference/api/broadcasts.md
          - Inbox API: reference/api/inbox.md
          - Callbacks API: reference/api/callbacks.md
          - Administration API: reference/api/administration.md
          - Types: reference/api/types.md
      - Lists:
          - Commands: reference/commands.md
          - Settings: reference/settings.md
          - Limits: reference/limits.md
          - errors.md
          - Warnings: reference/warnings.md
          - States and reasons: reference/states.md
      - Clients:
          - Both clients: reference/clients.md
          - Python client: reference/python.md
          - Django backends: reference/django.md
          - Whole API in Python: reference/python-whole-api.md
          - TypeScript client: reference/typescript.md
      - Send:
          - Content and channels: reference/sending.md
          - Recipients: reference/recipients.md
          - Idempotency: reference/idempotency.md
          - Batches: reference/batches.md
          - Cancelling: reference/cancelling.md
          - Replacing: reference/replacing.md
          - Managing templates: reference/templates.md
          - Template language: reference/template-language.md
          - Schedules: reference/scheduling.md
          - Topics: reference/topics.md
          - Digests: reference/digests.md
          - Changes while waiting: reference/waiting.md
          - Senders: reference/senders.md
          - Outbox: reference/outbox.md
          - SMTP intake: reference/smtp.md
      - Users:
          - Identity and addresses: reference/users.md
          - Rules of preferences: reference/preferences.md
          - Importing: reference/importing.md
          - Audiences: reference/audiences.md
          - Broadcasts: reference/broadcasts.md
          - Drafts of broadcasts: reference/broadcast-drafts.md
          - Merging users: reference/merging.md
          - Erasure: reference/erasure.md
      - Channels:
          - Email providers: reference/email.md
          - Microsoft 365: reference/microsoft-365.md
          - Postfix and Exim: reference/own-mail-server.md
          - Provider defaults: reference/provider-defaults.md
          - Copies and headers: reference/email-messages.md
          - Bounces and complaints: reference/bounces.md
          - Reports of SMTP relays: reference/relay-reports.md
          - Verifying a provider: reference/verify.md
          - Inbox and bell: reference/inbox.md
          - Push: reference/push.md
          - Web Push: reference/web-push.md
          - SMS: reference/sms.md
          - SMS gateways: reference/sms-gateways.md
          - Chat: reference/chat.md
          - Plug-ins: reference/plugins.md
          - Simulator: reference/simulator.md
      - Track:
          - Finding notifications: reference/search.md
          - Explanations and dry runs: reference/explain.md
          - Sending again: reference/send-again.md
          - Callbacks: reference/callbacks.md
          - Event streams: reference/event-streams.md
          - Results: reference/results.md
          - Statistics: reference/statistics.md
          - Console: reference/console.md
      - Install:
          - Containers: reference/containers.md
          - systemd: reference/systemd.md
          - Kubernetes: reference/kubernetes.md
          - By hand: reference/by-hand.md
          - tidings up: reference/tidings-up.md
          - Optional services: reference/optional-services.md
          - PostgreSQL: reference/postgresql.md
          - Redis and Valkey: reference/redis.md
          - RabbitMQ: reference/rabbitmq.md
          - TLS and proxies: reference/tls.md
      - Access:
          - API keys and roles: reference/api-keys.md
          - OpenID sign-in: reference/openid.md
          - Rate limits: reference/rate-limits.md
          - Audit log: reference/audit-log.md
          - Secrets: reference/secrets.md
      - Operate:
          - Checks at the start: reference/start-checks.md
          - Doctor: reference/doctor.md
          - Metrics: reference/metrics.md
          - Retention: reference/retention.md
          - Restoring: reference/restore.md
          - What was tested: reference/tested.md
          - Proof: reference/proof.md
          - Benchmarks: reference/benchmarks.md
  - Project:
      - ARCHITECTURE.md
      - Presentation: presentation/index.html
      - CHANGELOG.md
      - SECURITY.md
      - Contributing:
          - Overview: CONTRIBUTING.md
          - contributing/source.md
          - contributing/checklists.md
          - contributing/tests.md
          - contributing/model.md
          - contributing/releases.md
      - Design:
          - Overview: design/README.md
          - Foundations: design/foundations.md
          - Accepting: design/accepting.md
          - Queues: design/queues.md
          - Delivery: design/delivery.md
          - Channels: design/channels.md
          - Users and templates: design/users-and-templates.md
          - Scheduling: design/scheduling.md
          - Digests: design/digests.md
          - Outbox: design/outbox.md
          - Storage: design/storage.md
          - Security: design/security.md
          - Operation: design/operation.md
