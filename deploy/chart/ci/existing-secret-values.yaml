# Secrets come from elsewhere, such as an operator for external secrets, and pods get only the listed keys. Jobs migrate.
image:
  repository: registry.example.com/tidings
  digest: sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
publicUrl: https://notify.example.com
emailSender: Example <hello@mail.example.com>
secrets:
  existing: tidings-from-vault
  keys:
    - service_secret
    - broker_url
    - cache_url
    - gateway_database_url
    - users_database_url
    - templates_database_url
    - email_providers
    - push_vapid_private_key
    - ca.pem
migrations:
  job: true
