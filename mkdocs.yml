# The manual as a website: `make docs`. scripts/site/hooks.py adapts the pages, which are written for the repository.
site_name: Tidings
site_description: Self-hosted notifications. Every accepted notification gets a recorded outcome.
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
          - cancelling.md
          - templates.md
          - template-language.md
          - scheduling.md
          - topics.md
          - digests.md
          - senders.md
          - outbox.md
          - smtp.md
      - Users:
          - users.md
          - personal-data.md
          - preferences.md
          - importing.md
          - audiences.md
          - broadcasts.md
      - Channels:
          - email.md
          - email-providers.md
          - mail-servers.md
          - bounces.md
          - inbox.md
          - push.md
          - web-push.md
          - sms.md
          - sms-gateways.md
          - chat.md
          - own-provider.md
      - Track:
          - tracking.md
          - not-delivered.md
          - callbacks.md
          - console.md
  - Operate:
      - Deploy:
          - operating.md
          - compose.md
          - systemd.md
          - kubernetes.md
          - backing-services.md
      - Run:
          - access.md
          - monitoring.md
          - doctor.md
          - runbooks.md
          - backup.md
          - upgrading.md
      - Evidence:
          - proof.md
          - performance.md
          - tested.md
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
          - reference/commands.md
          - reference/settings.md
          - reference/providers.md
          - limits.md
          - errors.md
          - reference/warnings.md
          - states.md
          - reference/audit-actions.md
          - reference/plugins.md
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
          - Foundations: design/foundations.md
          - Accepting: design/accepting.md
          - Queues: design/queues.md
          - Delivery: design/delivery.md
          - Users and templates: design/users-and-templates.md
          - Storage and security: design/storage-and-security.md
