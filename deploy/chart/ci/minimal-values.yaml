# The least that an installation needs, with secrets in the values.
image:
  repository: registry.example.com/tidings
publicUrl: https://notify.example.com
emailSender: Example <hello@mail.example.com>
settings:
  TIDINGS_EMAIL_SMTP_HOST: smtp.example.com
secrets:
  values:
    service_secret: 3d0f6c1be2b84a7fb3b19b6a0e0f4a52c7d1e8f94b6a2d35
    broker_url: amqp://tidings:secret@rabbitmq:5672/
    cache_url: redis://valkey:6379/0
    gateway_database_url: postgresql://tidings_gateway:secret@postgresql/tidings
    users_database_url: postgresql://tidings_users:secret@postgresql/tidings
    templates_database_url: postgresql://tidings_templates:secret@postgresql/tidings
    push_vapid_private_key: the output of tidings push keys
