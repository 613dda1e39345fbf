# Written by `make reference` from the source; a test fails when it is out of date.
asyncapi: 3.0.0
info:
  title: 'Tidings: queue messages'
  version: 2.0.0
  description: |
    The messages that Tidings' services exchange over RabbitMQ, for operators of the queues. To send
    notifications, use the HTTP API of the gateway.

    Every queue is a durable quorum queue. Every message is persistent and published with confirms. A delivery
    is acknowledged only after its effects are durable, so messages are delivered at least once. A message that
    has to wait moves to a queue named after the work queue and the delay, such as `email.retry.60s`, and
    returns automatically.

    With `TIDINGS_BUNDLE_NOTIFICATIONS`, up to 50 notifications share one message, in MessagePack: a list of
    [message id, body, headers]. Its header `x-bundle` contains their number.
  license:
    name: Apache-2.0
    url: https://www.apache.org/licenses/LICENSE-2.0
defaultContentType: application/json
servers:
  rabbitmq:
    host: rabbitmq:5672
    protocol: amqp
    protocolVersion: 0.9.1
    description: 'RabbitMQ 3.10 to 4.x: the host of `TIDINGS_BROKER_URL`'
channels:
  email.critical:
    address: email.critical
    description: Behind the direct exchange `notifications.direct`, routing key `email.critical`
    messages:
      DeliveryMessage:
        $ref: '#/components/messages/DeliveryMessage'
    bindings:
      amqp:
        is: queue
        queue:
          name: email.critical
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  email.queue:
    address: email.queue
    description: Behind the direct exchange `notifications.direct`, routing key `email`
    messages:
      DeliveryMessage:
        $ref: '#/components/messages/DeliveryMessage'
    bindings:
      amqp:
        is: queue
        queue:
          name: email.queue
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  email.bulk:
    address: email.bulk
    description: Behind the direct exchange `notifications.direct`, routing key `email.bulk`
    messages:
      DeliveryMessage:
        $ref: '#/components/messages/DeliveryMessage'
    bindings:
      amqp:
        is: queue
        queue:
          name: email.bulk
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  push.critical:
    address: push.critical
    description: Behind the direct exchange `notifications.direct`, routing key `push.critical`
    messages:
      DeliveryMessage:
        $ref: '#/components/messages/DeliveryMessage'
    bindings:
      amqp:
        is: queue
        queue:
          name: push.critical
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  push.queue:
    address: push.queue
    description: Behind the direct exchange `notifications.direct`, routing key `push`
    messages:
      DeliveryMessage:
        $ref: '#/components/messages/DeliveryMessage'
    bindings:
      amqp:
        is: queue
        queue:
          name: push.queue
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  push.bulk:
    address: push.bulk
    description: Behind the direct exchange `notifications.direct`, routing key `push.bulk`
    messages:
      DeliveryMessage:
        $ref: '#/components/messages/DeliveryMessage'
    bindings:
      amqp:
        is: queue
        queue:
          name: push.bulk
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  inbox.critical:
    address: inbox.critical
    description: Behind the direct exchange `notifications.direct`, routing key `inbox.critical`
    messages:
      DeliveryMessage:
        $ref: '#/components/messages/DeliveryMessage'
    bindings:
      amqp:
        is: queue
        queue:
          name: inbox.critical
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  inbox.queue:
    address: inbox.queue
    description: Behind the direct exchange `notifications.direct`, routing key `inbox`
    messages:
      DeliveryMessage:
        $ref: '#/components/messages/DeliveryMessage'
    bindings:
      amqp:
        is: queue
        queue:
          name: inbox.queue
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  inbox.bulk:
    address: inbox.bulk
    description: Behind the direct exchange `notifications.direct`, routing key `inbox.bulk`
    messages:
      DeliveryMessage:
        $ref: '#/components/messages/DeliveryMessage'
    bindings:
      amqp:
        is: queue
        queue:
          name: inbox.bulk
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  sms.critical:
    address: sms.critical
    description: Behind the direct exchange `notifications.direct`, routing key `sms.critical`
    messages:
      DeliveryMessage:
        $ref: '#/components/messages/DeliveryMessage'
    bindings:
      amqp:
        is: queue
        queue:
          name: sms.critical
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  sms.queue:
    address: sms.queue
    description: Behind the direct exchange `notifications.direct`, routing key `sms`
    messages:
      DeliveryMessage:
        $ref: '#/components/messages/DeliveryMessage'
    bindings:
      amqp:
        is: queue
        queue:
          name: sms.queue
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  sms.bulk:
    address: sms.bulk
    description: Behind the direct exchange `notifications.direct`, routing key `sms.bulk`
    messages:
      DeliveryMessage:
        $ref: '#/components/messages/DeliveryMessage'
    bindings:
      amqp:
        is: queue
        queue:
          name: sms.bulk
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  chat.critical:
    address: chat.critical
    description: Behind the direct exchange `notifications.direct`, routing key `chat.critical`
    messages:
      DeliveryMessage:
        $ref: '#/components/messages/DeliveryMessage'
    bindings:
      amqp:
        is: queue
        queue:
          name: chat.critical
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  chat.queue:
    address: chat.queue
    description: Behind the direct exchange `notifications.direct`, routing key `chat`
    messages:
      DeliveryMessage:
        $ref: '#/components/messages/DeliveryMessage'
    bindings:
      amqp:
        is: queue
        queue:
          name: chat.queue
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  chat.bulk:
    address: chat.bulk
    description: Behind the direct exchange `notifications.direct`, routing key `chat.bulk`
    messages:
      DeliveryMessage:
        $ref: '#/components/messages/DeliveryMessage'
    bindings:
      amqp:
        is: queue
        queue:
          name: chat.bulk
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  status.queue:
    address: status.queue
    description: Behind the direct exchange `notifications.direct`, routing key `status`
    messages:
      StatusReport:
        $ref: '#/components/messages/StatusReport'
    bindings:
      amqp:
        is: queue
        queue:
          name: status.queue
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  receipts.queue:
    address: receipts.queue
    description: Behind the direct exchange `notifications.direct`, routing key `receipts`
    messages:
      ReceiptReport:
        $ref: '#/components/messages/ReceiptReport'
    bindings:
      amqp:
        is: queue
        queue:
          name: receipts.queue
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  sms.receipts:
    address: sms.receipts
    description: Behind the direct exchange `notifications.direct`, routing key `sms.receipts`
    messages:
      ReceiptReport:
        $ref: '#/components/messages/ReceiptReport'
    bindings:
      amqp:
        is: queue
        queue:
          name: sms.receipts
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  tickets.queue:
    address: tickets.queue
    description: Behind the direct exchange `notifications.direct`, routing key `tickets`
    messages:
      TicketReport:
        $ref: '#/components/messages/TicketReport'
    bindings:
      amqp:
        is: queue
        queue:
          name: tickets.queue
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
  failed.queue:
    address: failed.queue
    description: Behind the direct exchange `notifications.dead`, routing key `failed`
    messages:
      DeadLetter:
        $ref: '#/components/messages/DeadLetter'
    bindings:
      amqp:
        is: queue
        queue:
          name: failed.queue
          durable: true
          exclusive: false
          autoDelete: false
        bindingVersion: 0.3.0
operations:
  send.email.critical:
    action: send
    channel:
      $ref: '#/channels/email.critical'
    summary: By gateway
    messages:
    - $ref: '#/channels/email.critical/messages/DeliveryMessage'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.email.critical:
    action: receive
    channel:
      $ref: '#/channels/email.critical'
    summary: By email
    messages:
    - $ref: '#/channels/email.critical/messages/DeliveryMessage'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.email.queue:
    action: send
    channel:
      $ref: '#/channels/email.queue'
    summary: By gateway
    messages:
    - $ref: '#/channels/email.queue/messages/DeliveryMessage'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.email.queue:
    action: receive
    channel:
      $ref: '#/channels/email.queue'
    summary: By email
    messages:
    - $ref: '#/channels/email.queue/messages/DeliveryMessage'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.email.bulk:
    action: send
    channel:
      $ref: '#/channels/email.bulk'
    summary: By gateway
    messages:
    - $ref: '#/channels/email.bulk/messages/DeliveryMessage'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.email.bulk:
    action: receive
    channel:
      $ref: '#/channels/email.bulk'
    summary: By email
    messages:
    - $ref: '#/channels/email.bulk/messages/DeliveryMessage'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.push.critical:
    action: send
    channel:
      $ref: '#/channels/push.critical'
    summary: By gateway
    messages:
    - $ref: '#/channels/push.critical/messages/DeliveryMessage'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.push.critical:
    action: receive
    channel:
      $ref: '#/channels/push.critical'
    summary: By push
    messages:
    - $ref: '#/channels/push.critical/messages/DeliveryMessage'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.push.queue:
    action: send
    channel:
      $ref: '#/channels/push.queue'
    summary: By gateway
    messages:
    - $ref: '#/channels/push.queue/messages/DeliveryMessage'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.push.queue:
    action: receive
    channel:
      $ref: '#/channels/push.queue'
    summary: By push
    messages:
    - $ref: '#/channels/push.queue/messages/DeliveryMessage'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.push.bulk:
    action: send
    channel:
      $ref: '#/channels/push.bulk'
    summary: By gateway
    messages:
    - $ref: '#/channels/push.bulk/messages/DeliveryMessage'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.push.bulk:
    action: receive
    channel:
      $ref: '#/channels/push.bulk'
    summary: By push
    messages:
    - $ref: '#/channels/push.bulk/messages/DeliveryMessage'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.inbox.critical:
    action: send
    channel:
      $ref: '#/channels/inbox.critical'
    summary: By gateway
    messages:
    - $ref: '#/channels/inbox.critical/messages/DeliveryMessage'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.inbox.critical:
    action: receive
    channel:
      $ref: '#/channels/inbox.critical'
    summary: By inbox
    messages:
    - $ref: '#/channels/inbox.critical/messages/DeliveryMessage'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.inbox.queue:
    action: send
    channel:
      $ref: '#/channels/inbox.queue'
    summary: By gateway
    messages:
    - $ref: '#/channels/inbox.queue/messages/DeliveryMessage'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.inbox.queue:
    action: receive
    channel:
      $ref: '#/channels/inbox.queue'
    summary: By inbox
    messages:
    - $ref: '#/channels/inbox.queue/messages/DeliveryMessage'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.inbox.bulk:
    action: send
    channel:
      $ref: '#/channels/inbox.bulk'
    summary: By gateway
    messages:
    - $ref: '#/channels/inbox.bulk/messages/DeliveryMessage'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.inbox.bulk:
    action: receive
    channel:
      $ref: '#/channels/inbox.bulk'
    summary: By inbox
    messages:
    - $ref: '#/channels/inbox.bulk/messages/DeliveryMessage'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.sms.critical:
    action: send
    channel:
      $ref: '#/channels/sms.critical'
    summary: By gateway
    messages:
    - $ref: '#/channels/sms.critical/messages/DeliveryMessage'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.sms.critical:
    action: receive
    channel:
      $ref: '#/channels/sms.critical'
    summary: By sms
    messages:
    - $ref: '#/channels/sms.critical/messages/DeliveryMessage'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.sms.queue:
    action: send
    channel:
      $ref: '#/channels/sms.queue'
    summary: By gateway
    messages:
    - $ref: '#/channels/sms.queue/messages/DeliveryMessage'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.sms.queue:
    action: receive
    channel:
      $ref: '#/channels/sms.queue'
    summary: By sms
    messages:
    - $ref: '#/channels/sms.queue/messages/DeliveryMessage'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.sms.bulk:
    action: send
    channel:
      $ref: '#/channels/sms.bulk'
    summary: By gateway
    messages:
    - $ref: '#/channels/sms.bulk/messages/DeliveryMessage'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.sms.bulk:
    action: receive
    channel:
      $ref: '#/channels/sms.bulk'
    summary: By sms
    messages:
    - $ref: '#/channels/sms.bulk/messages/DeliveryMessage'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.chat.critical:
    action: send
    channel:
      $ref: '#/channels/chat.critical'
    summary: By gateway
    messages:
    - $ref: '#/channels/chat.critical/messages/DeliveryMessage'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.chat.critical:
    action: receive
    channel:
      $ref: '#/channels/chat.critical'
    summary: By chat
    messages:
    - $ref: '#/channels/chat.critical/messages/DeliveryMessage'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.chat.queue:
    action: send
    channel:
      $ref: '#/channels/chat.queue'
    summary: By gateway
    messages:
    - $ref: '#/channels/chat.queue/messages/DeliveryMessage'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.chat.queue:
    action: receive
    channel:
      $ref: '#/channels/chat.queue'
    summary: By chat
    messages:
    - $ref: '#/channels/chat.queue/messages/DeliveryMessage'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.chat.bulk:
    action: send
    channel:
      $ref: '#/channels/chat.bulk'
    summary: By gateway
    messages:
    - $ref: '#/channels/chat.bulk/messages/DeliveryMessage'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.chat.bulk:
    action: receive
    channel:
      $ref: '#/channels/chat.bulk'
    summary: By chat
    messages:
    - $ref: '#/channels/chat.bulk/messages/DeliveryMessage'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.status.queue:
    action: send
    channel:
      $ref: '#/channels/status.queue'
    summary: By email, push
    messages:
    - $ref: '#/channels/status.queue/messages/StatusReport'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.status.queue:
    action: receive
    channel:
      $ref: '#/channels/status.queue'
    summary: By gateway
    messages:
    - $ref: '#/channels/status.queue/messages/StatusReport'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.receipts.queue:
    action: send
    channel:
      $ref: '#/channels/receipts.queue'
    summary: By email
    messages:
    - $ref: '#/channels/receipts.queue/messages/ReceiptReport'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.receipts.queue:
    action: receive
    channel:
      $ref: '#/channels/receipts.queue'
    summary: By email
    messages:
    - $ref: '#/channels/receipts.queue/messages/ReceiptReport'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.sms.receipts:
    action: send
    channel:
      $ref: '#/channels/sms.receipts'
    summary: By sms
    messages:
    - $ref: '#/channels/sms.receipts/messages/ReceiptReport'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.sms.receipts:
    action: receive
    channel:
      $ref: '#/channels/sms.receipts'
    summary: By sms
    messages:
    - $ref: '#/channels/sms.receipts/messages/ReceiptReport'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.tickets.queue:
    action: send
    channel:
      $ref: '#/channels/tickets.queue'
    summary: By push
    messages:
    - $ref: '#/channels/tickets.queue/messages/TicketReport'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.tickets.queue:
    action: receive
    channel:
      $ref: '#/channels/tickets.queue'
    summary: By push
    messages:
    - $ref: '#/channels/tickets.queue/messages/TicketReport'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
  send.failed.queue:
    action: send
    channel:
      $ref: '#/channels/failed.queue'
    summary: By every service that consumes messages
    messages:
    - $ref: '#/channels/failed.queue/messages/DeadLetter'
    bindings:
      amqp:
        deliveryMode: 2
        mandatory: true
        bindingVersion: 0.3.0
  receive.failed.queue:
    action: receive
    channel:
      $ref: '#/channels/failed.queue'
    summary: By gateway
    messages:
    - $ref: '#/channels/failed.queue/messages/DeadLetter'
    bindings:
      amqp:
        ack: true
        bindingVersion: 0.3.0
components:
  messages:
    DeliveryMessage:
      name: DeliveryMessage
      summary: Deliver one notification
      correlationId:
        location: $message.header#/x-correlation-id
      headers:
        $ref: '#/components/schemas/Headers'
      payload:
        $ref: '#/components/schemas/DeliveryMessage'
      examples:
      - payload:
          schema: 1
          notification_id: 01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a
          request_id: signup-4711
          channel: email
          user_id: 01990c3e-6e1f-7a44-9c53-0f6f8f1f7a10
          template_id: welcome
          template_version: 3
          variables:
            name: Ada
          locale: null
          priority: normal
          metadata: {}
          accepted_at: '2026-11-20T09:30:00Z'
          due_at: null
          expires_at: null
          email: null
          sandbox: false
          note: null
          content: null
          secrets: []
          address: null
          topic: null
          actor_id: null
          template_channels: []
          is_digest: false
    StatusReport:
      name: StatusReport
      summary: 'Status events: steps for the timelines of notifications'
      correlationId:
        location: $message.header#/x-correlation-id
      headers:
        $ref: '#/components/schemas/Headers'
      payload:
        $ref: '#/components/schemas/StatusReport'
      examples:
      - payload:
          schema: 1
          events:
          - notification_id: 01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a
            status: retrying
            at: '2026-11-20T09:30:00Z'
            attempt: 1
            reason: provider_unavailable
            detail: 451 4.3.0 Try again later
            provider: smtp
    ReceiptReport:
      name: ReceiptReport
      summary: Delivery reports of email providers
      correlationId:
        location: $message.header#/x-correlation-id
      headers:
        $ref: '#/components/schemas/Headers'
      payload:
        $ref: '#/components/schemas/ReceiptReport'
      examples:
      - payload:
          schema: 1
          receipts:
          - event_id: evt-1
            kind: delivered
            notification_id: 01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a
            at: '2026-11-20T09:30:00Z'
            provider: sendgrid
          accepted: []
          subscriptions: []
          replies: []
          by_address: []
          opt_outs: []
    TicketReport:
      name: TicketReport
      summary: Push notifications whose receipts have to be requested
      correlationId:
        location: $message.header#/x-correlation-id
      headers:
        $ref: '#/components/schemas/Headers'
      payload:
        $ref: '#/components/schemas/TicketReport'
      examples:
      - payload:
          schema: 1
          ask_at: '2026-11-20T09:30:00Z'
          pushes:
          - notification_id: 01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a
            user_id: 01990c3e-6e1f-7a44-9c53-0f6f8f1f7a10
            tickets:
            - id: 9f2c1a52-6f0e-4f39-8d0e-2b8c7a1f6d11
              provider: expo
              device_id: 01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a
              at: '2026-11-20T09:30:00Z'
              retries: 0
            devices: 1
    DeadLetter:
      name: DeadLetter
      summary: A message of any kind that could not be handled, unchanged
      correlationId:
        location: $message.header#/x-correlation-id
      headers:
        $ref: '#/components/schemas/DeadLetterHeaders'
      payload:
        anyOf:
        - $ref: '#/components/schemas/DeliveryMessage'
        - $ref: '#/components/schemas/StatusReport'
        - $ref: '#/components/schemas/ReceiptReport'
        - $ref: '#/components/schemas/TicketReport'
        - description: or any other body, byte for byte
  schemas:
    DeliveryMessage:
      title: DeliveryMessage
      description: One notification on its way to a channel worker. The broker's message id is `notification_id`.
      type: object
      properties:
        schema:
          enum:
          - 1
          default: 1
        notification_id:
          type: string
          format: uuid
        request_id:
          type: string
        channel:
          $ref: '#/components/schemas/Channel'
        user_id:
          type: string
        template_id:
          type: string
        template_version:
          anyOf:
          - type: integer
          - type: 'null'
          default: null
        variables:
          type: object
          default: {}
        locale:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        priority:
          $ref: '#/components/schemas/Priority'
          default: normal
        metadata:
          type: object
          additionalProperties:
            type: string
          default: {}
        accepted_at:
          type: string
        due_at:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        expires_at:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        expires_from:
          type: string
        lifetime:
          type: number
        email:
          anyOf:
          - $ref: '#/components/schemas/EmailParts'
          - type: 'null'
          default: null
        sandbox:
          type: boolean
          default: false
        note:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        content:
          anyOf:
          - $ref: '#/components/schemas/MessageContent'
          - type: 'null'
          default: null
        secrets:
          type: array
          items:
            type: array
            items:
              type: string
          default: []
        address:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        follows_account:
          type: boolean
        guest_name:
          type: string
        renders_strictly:
          type: boolean
        topic:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        actor_id:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        template_channels:
          type: array
          items:
            $ref: '#/components/schemas/Channel'
          default: []
        is_digest:
          type: boolean
          default: false
        of_events:
          $ref: '#/components/schemas/EventFacts'
        provider_under_test:
          type: string
        is_fallback:
          type: boolean
        owner:
          type: string
        key_order:
          type: string
      required:
      - notification_id
      - request_id
      - channel
      - user_id
      - template_id
      - accepted_at
    Channel:
      title: Channel
      description: The way in which a notification is sent.
      enum:
      - chat
      - email
      - inbox
      - push
      - sms
    Priority:
      title: Priority
      description: 'How urgent a notification is: higher priorities do not queue behind lower ones.'
      enum:
      - bulk
      - critical
      - normal
    EmailParts:
      title: EmailParts
      description: |-
        Options of one email, as its worker gets them.

        Notifications on other channels have only the senders: they belong to the same brand.
      type: object
      properties:
        reply_to:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        further_reply_to:
          type: array
          items:
            type: string
          default: []
        cc:
          type: array
          items:
            type: string
          default: []
        bcc:
          type: array
          items:
            type: string
          default: []
        headers:
          type: object
          additionalProperties:
            type: string
          default: {}
        attachments:
          type: array
          items:
            $ref: '#/components/schemas/Attachment'
          default: []
        sender:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        shown_to:
          type: array
          items:
            $ref: '#/components/schemas/ShownAddress'
          default: []
        shown_cc:
          type: array
          items:
            $ref: '#/components/schemas/ShownAddress'
          default: []
        key_senders:
          type: array
          items:
            type: string
          default: []
        from_address:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        from_name:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        from_name_for:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        unsubscribe_headers:
          type: object
          additionalProperties:
            type: string
          default: {}
        broadcast_id:
          anyOf:
          - type: string
            format: uuid
          - type: 'null'
          default: null
      required: []
    Attachment:
      title: Attachment
      description: |-
        A file that goes with an email: kept by the gateway under `id`, or fetched from `url`.

        With a `content_id` the html may show it as `cid:...` (RFC 2392). `size` counts bytes, where known.
      type: object
      properties:
        filename:
          type: string
        content_type:
          type: string
        id:
          anyOf:
          - type: string
            format: uuid
          - type: 'null'
          default: null
        url:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        content_id:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        size:
          anyOf:
          - type: integer
          - type: 'null'
          default: null
      required:
      - filename
      - content_type
    ShownAddress:
      title: ShownAddress
      description: An address in a header. No email is sent to it.
      type: object
      properties:
        address:
          examples:
          - ada@example.com
          type: string
          maxLength: 254
        name:
          examples:
          - Ada Lovelace
          type: string
          maxLength: 500
          default: ''
      required:
      - address
      additionalProperties: false
    MessageContent:
      title: MessageContent
      description: The content of a notification without a template on its channel, with its category.
      type: object
      properties:
        category:
          type: string
        email:
          anyOf:
          - $ref: '#/components/schemas/RenderedEmail'
          - type: 'null'
          default: null
        push:
          anyOf:
          - $ref: '#/components/schemas/RenderedPush'
          - type: 'null'
          default: null
        inbox:
          anyOf:
          - $ref: '#/components/schemas/RenderedInbox'
          - type: 'null'
          default: null
        sms:
          anyOf:
          - $ref: '#/components/schemas/RenderedSms'
          - type: 'null'
          default: null
        chat:
          anyOf:
          - $ref: '#/components/schemas/RenderedChat'
          - type: 'null'
          default: null
        fill_unsubscribe_url:
          type: boolean
          default: false
      required:
      - category
    RenderedEmail:
      title: RenderedEmail
      description: An email with its variables filled in.
      type: object
      properties:
        subject:
          type: string
        html:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        text:
          anyOf:
          - type: string
          - type: 'null'
          default: null
      required:
      - subject
    RenderedPush:
      title: RenderedPush
      description: A rendered push notification.
      type: object
      properties:
        title:
          type: string
        body:
          type: string
          default: ''
        image:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        link:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        badge:
          anyOf:
          - type: integer
          - type: 'null'
          default: null
        collapse_key:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        actions:
          type: array
          items:
            $ref: '#/components/schemas/RenderedAction'
          default: []
        data:
          type: object
          additionalProperties:
            type: string
          default: {}
        manner:
          $ref: '#/components/schemas/StoredManner'
          default:
            sound: null
            urgency: normal
            silent: false
            shorten: false
      required:
      - title
    RenderedAction:
      title: RenderedAction
      description: A button with its variables filled in.
      type: object
      properties:
        id:
          type: string
        title:
          type: string
        link:
          anyOf:
          - type: string
          - type: 'null'
          default: null
      required:
      - id
      - title
    StoredManner:
      title: StoredManner
      description: The manner of a push notification as clients read it, without unknown fields.
      type: object
      properties:
        sound:
          anyOf:
          - examples:
            - default
            type: string
            maxLength: 100
          - type: 'null'
          default: null
        urgency:
          enum:
          - high
          - low
          - normal
          - very-low
          default: normal
        silent:
          type: boolean
          default: false
        shorten:
          type: boolean
          default: false
        android_channel:
          examples:
          - sign-in-codes
          type: string
          maxLength: 100
          pattern: ^[^\s\x00-\x1f\x7f]([^\x00-\x1f\x7f]*[^\s\x00-\x1f\x7f])?(?!\n)$
      required: []
    RenderedInbox:
      title: RenderedInbox
      description: A rendered inbox message.
      type: object
      properties:
        title:
          type: string
        body:
          type: string
          default: ''
        link:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        icon:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        actions:
          type: array
          items:
            $ref: '#/components/schemas/RenderedInboxAction'
          default: []
        data:
          type: object
          additionalProperties:
            type: string
          default: {}
      required:
      - title
    RenderedInboxAction:
      title: RenderedInboxAction
      description: A button with its variables filled in.
      type: object
      properties:
        id:
          type: string
        title:
          type: string
        link:
          anyOf:
          - type: string
          - type: 'null'
          default: null
      required:
      - id
      - title
    RenderedSms:
      title: RenderedSms
      description: |-
        A rendered text message, with the number of its `parts`.

        `costly_characters` lists the characters that are not in the GSM alphabet and could not be replaced.
        Because of them, a part has only 67 characters instead of 153.
      type: object
      properties:
        text:
          type: string
        manner:
          $ref: '#/components/schemas/StoredSmsManner'
          default:
            max_parts: 3
            replace_characters: true
            when_ambiguous: give_up
        parts:
          type: integer
          default: 1
        costly_characters:
          type: string
          default: ''
      required:
      - text
    StoredSmsManner:
      title: StoredSmsManner
      description: The manner of a text message as clients read it, without unknown fields.
      type: object
      properties:
        max_parts:
          type: integer
          minimum: 1
          maximum: 10
          default: 3
        replace_characters:
          type: boolean
          default: true
        when_ambiguous:
          $ref: '#/components/schemas/WhenAmbiguous'
          default: give_up
      required: []
    WhenAmbiguous:
      title: WhenAmbiguous
      description: 'What to do if a message may have arrived: its body was sent, but no response came.'
      enum:
      - fail_over
      - give_up
      - retry
      - wait
    RenderedChat:
      title: RenderedChat
      description: A rendered chat message.
      type: object
      properties:
        title:
          type: string
        body:
          type: string
          default: ''
        link:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        actions:
          type: array
          items:
            $ref: '#/components/schemas/RenderedChatAction'
          default: []
        fields:
          type: array
          items:
            $ref: '#/components/schemas/RenderedChatField'
      required:
      - title
    RenderedChatAction:
      title: RenderedChatAction
      description: A button below a chat message, as it is stored and sent.
      type: object
      properties:
        title:
          type: string
        link:
          type: string
      required:
      - title
      - link
    RenderedChatField:
      title: RenderedChatField
      description: A name with a value in a chat message, as it is stored and sent.
      type: object
      properties:
        name:
          type: string
        value:
          type: string
      required:
      - name
      - value
    EventFacts:
      title: EventFacts
      description: Facts about all events of a digest, including those that it does not list.
      type: object
      properties:
        some_have_fallbacks:
          type: boolean
          default: false
        some_name_no_address:
          type: boolean
          default: false
      required: []
    StatusReport:
      title: StatusReport
      description: Several status events in one broker message.
      type: object
      properties:
        schema:
          enum:
          - 1
          default: 1
        events:
          type: array
          items:
            $ref: '#/components/schemas/StatusEvent'
      required:
      - events
    StatusEvent:
      title: StatusEvent
      description: |-
        A change in the state of a notification, reported by the process that made it.

        `(notification_id, attempt, status, reason, target)` identifies an event, so reporting it twice changes
        nothing. `target` names one of several devices. `detail` contains the provider's own message, up to 1,000
        characters. `trace` lists the worker's decisions.
      type: object
      properties:
        notification_id:
          type: string
          format: uuid
        status:
          $ref: '#/components/schemas/Status'
        at:
          type: string
        attempt:
          type: integer
          default: 0
        reason:
          anyOf:
          - $ref: '#/components/schemas/Reason'
          - type: 'null'
          default: null
        detail:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        provider:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        provider_ref:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        next_attempt_at:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        target:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        trace:
          type: array
          items:
            $ref: '#/components/schemas/Decision'
          default: []
        queued_at:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        recipient:
          anyOf:
          - $ref: '#/components/schemas/RecordedRecipient'
          - type: 'null'
          default: null
        labels:
          anyOf:
          - $ref: '#/components/schemas/ResultLabels'
          - type: 'null'
          default: null
        expects_no_receipt:
          type: boolean
          default: false
        quiet_channels:
          type: array
          items:
            $ref: '#/components/schemas/Channel'
          default: []
      required:
      - notification_id
      - status
      - at
    Status:
      title: Status
      description: The state of a notification. In the states after `parked`, it is finished.
      enum:
      - accepted
      - bounced
      - cancelled
      - dead_lettered
      - delivered
      - expired
      - failed
      - parked
      - queued
      - retrying
      - scheduled
      - sent
      - suppressed
    Reason:
      title: Reason
      description: The reason for a notification's state, as a stable code. `detail` explains it in words.
      enum:
      - address_suppressed
      - attachment_refused
      - attempts_exhausted
      - budget_spent
      - category_switched_off
      - channel_switched_off
      - clicked
      - complained
      - content_refused
      - country_limit
      - country_not_allowed
      - credential_refused
      - deferred
      - delivery_limit
      - digested
      - displayed
      - expired
      - frequency_capped
      - handler_failed
      - hard_bounce
      - malformed_message
      - no_destination
      - no_email_address
      - no_phone_number
      - no_push_provider
      - no_push_token
      - no_recipients
      - not_needed
      - number_limit
      - outcome_unknown
      - paced
      - provider_throttled
      - provider_unavailable
      - quiet_hours
      - recipient_refused
      - render_failed
      - sender_not_allowed
      - service_unavailable
      - soft_bounce
      - template_lacks_channel
      - topic_muted
      - unconfirmed_address
      - unknown_sender
      - unknown_template
      - unknown_user
      - user_erased
      - user_taken_over
    Decision:
      title: Decision
      description: One decision of a worker about a notification. Decisions are listed in order.
      type: array
      prefixItems:
      - type: string
      - type: string
      - anyOf:
        - type: string
        - type: 'null'
        default: null
      minItems: 2
    RecordedRecipient:
      title: RecordedRecipient
      description: |-
        The email address or phone number of a notification, and your own id of the user at that time.

        `address` is null on channels without one, if the user had none, or if it is not known.
      type: object
      properties:
        address:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        external_id:
          anyOf:
          - type: string
          - type: 'null'
          default: null
      required: []
    ResultLabels:
      title: ResultLabels
      description: The facts by which results count a notification. They contain no personal data and
        no spaces.
      type: array
      prefixItems:
      - type: integer
      - type: string
      - type: string
      - type: string
      - type: string
      minItems: 5
    ReceiptReport:
      title: ReceiptReport
      description: |-
        Several receipts in one broker message.

        Queued messages of earlier releases can have the `schema` 2 or 3, and receipts in `accepted`.
      type: object
      properties:
        schema:
          enum:
          - 1
          - 2
          - 3
          default: 1
        receipts:
          type: array
          items:
            $ref: '#/components/schemas/Receipt'
        accepted:
          type: array
          items:
            $ref: '#/components/schemas/Receipt'
          default: []
        subscriptions:
          type: array
          items:
            $ref: '#/components/schemas/SubscriptionChange'
          default: []
        replies:
          type: array
          items:
            $ref: '#/components/schemas/NewReply'
          default: []
        by_address:
          type: array
          items:
            $ref: '#/components/schemas/AddressReceipt'
          default: []
        opt_outs:
          type: array
          items:
            $ref: '#/components/schemas/AddressOptOut'
          default: []
      required:
      - receipts
    Receipt:
      title: Receipt
      description: |-
        A verified report about one email. `event_id` is unique at its provider, so a repetition is dropped.

        `address` is the recipient, if the provider names one. `copy`: the report is about the recipient of a copy
        (cc or bcc), so it does not change the notification. `target` is the copy's key, if it was sent alone.
        `complainant` is the recipient, if the provider dropped the email because of an earlier complaint.
        `is_drop`: the provider did not send the email, because the address is on its own suppression list.
      type: object
      properties:
        event_id:
          type: string
        kind:
          $ref: '#/components/schemas/ReceiptKind'
        notification_id:
          type: string
          format: uuid
        at:
          type: string
        provider:
          type: string
        provider_ref:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        address:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        copy:
          type: boolean
          default: false
        target:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        detail:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        complainant:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        is_drop:
          type: boolean
          default: false
      required:
      - event_id
      - kind
      - notification_id
      - at
      - provider
    ReceiptKind:
      title: ReceiptKind
      description: The report of a provider or a mail server about a message that it had accepted.
      enum:
      - accepted
      - complaint
      - deferred
      - delivered
      - hard_bounce
      - soft_bounce
    SubscriptionChange:
      title: SubscriptionChange
      description: |-
        An address unsubscribed at a provider, or subscribed again (`wanted`).

        `scope` is the provider's name for the subscription, such as a message stream. It is empty if the
        subscription has no name. An opt-out is `unknown_to_provider` if only Tidings has recognised it. An opt-in
        `only_unblocks` if it ends the provider's own block, and no other opt-out.
      type: object
      properties:
        event_id:
          type: string
        at:
          type: string
        provider:
          type: string
        address:
          type: string
        scope:
          type: string
        wanted:
          type: boolean
        notification_id:
          anyOf:
          - type: string
            format: uuid
          - type: 'null'
          default: null
        unknown_to_provider:
          type: boolean
          default: false
        only_unblocks:
          type: boolean
          default: false
      required:
      - event_id
      - at
      - provider
      - address
      - scope
      - wanted
    NewReply:
      title: NewReply
      description: A text message from a phone. `event_id` is unique at its provider, so a repetition
        is dropped.
      type: object
      properties:
        event_id:
          type: string
        at:
          type: string
        provider:
          type: string
        phone:
          type: string
          maxLength: 100
        to:
          anyOf:
          - type: string
            maxLength: 100
          - type: 'null'
          default: null
        text:
          type: string
          maxLength: 2000
        media:
          type: array
          items:
            type: string
            maxLength: 2000
          maxItems: 20
          default: []
        treated_as:
          anyOf:
          - $ref: '#/components/schemas/ReplyKeyword'
          - type: 'null'
          default: null
        advertising_sender:
          anyOf:
          - type: string
          - type: 'null'
          default: null
      required:
      - event_id
      - at
      - provider
      - phone
      - text
      additionalProperties: false
    ReplyKeyword:
      title: ReplyKeyword
      description: 'The meaning that Tidings gave a reply: `stop` suppresses the number, and `start` ends
        that.'
      enum:
      - start
      - stop
    AddressReceipt:
      title: AddressReceipt
      description: |-
        A verified report without our reference, such as a late bounce. It counts if `recipient` is known.

        `notification_id` comes from the Message-ID, which the copies of an email share. The other fields are
        those of a `Receipt`.
      type: object
      properties:
        event_id:
          type: string
        kind:
          $ref: '#/components/schemas/ReceiptKind'
        at:
          type: string
        provider:
          type: string
        recipient:
          type: string
        notification_id:
          anyOf:
          - type: string
            format: uuid
          - type: 'null'
          default: null
        provider_ref:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        address:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        detail:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        complainant:
          anyOf:
          - type: string
          - type: 'null'
          default: null
        is_drop:
          type: boolean
          default: false
      required:
      - event_id
      - kind
      - at
      - provider
      - recipient
    AddressOptOut:
      title: AddressOptOut
      description: An opt-out without our reference. It counts if a user has the address.
      type: object
      properties:
        event_id:
          type: string
        at:
          type: string
        provider:
          type: string
        address:
          type: string
        scope:
          type: string
        wanted:
          type: boolean
        notification_id:
          anyOf:
          - type: string
            format: uuid
          - type: 'null'
          default: null
        unknown_to_provider:
          type: boolean
          default: false
        only_unblocks:
          type: boolean
          default: false
      required:
      - event_id
      - at
      - provider
      - address
      - scope
      - wanted
    TicketReport:
      title: TicketReport
      description: Tickets in one broker message. Their receipts are requested at `ask_at` or later.
      type: object
      properties:
        schema:
          enum:
          - 1
          default: 1
        ask_at:
          type: string
        pushes:
          type: array
          items:
            $ref: '#/components/schemas/TakenPush'
      required:
      - ask_at
      - pushes
    TakenPush:
      title: TakenPush
      description: |-
        The push notifications of one notification without a known receipt.

        `devices` counts all devices that have got the notification or may still get it, with any provider.
        `bounced` counts those whose receipt was negative. `message` is the `DeliveryMessage` as JSON, if the
        notification may be sent again.
      type: object
      properties:
        notification_id:
          type: string
          format: uuid
        user_id:
          type: string
          format: uuid
        tickets:
          type: array
          items:
            $ref: '#/components/schemas/PushTicket'
        devices:
          type: integer
        bounced:
          type: integer
          default: 0
        message:
          anyOf:
          - type: string
          - type: 'null'
          default: null
      required:
      - notification_id
      - user_id
      - tickets
      - devices
    PushTicket:
      title: PushTicket
      description: |-
        A push notification that the provider accepted. A later receipt shows its outcome.

        `device_id` is the id of the registered device. `retries` counts earlier sends that were throttled.
      type: object
      properties:
        id:
          type: string
        provider:
          type: string
        device_id:
          type: string
          format: uuid
        at:
          type: string
        retries:
          type: integer
          default: 0
      required:
      - id
      - provider
      - device_id
      - at
    Headers:
      type: object
      properties:
        x-correlation-id:
          type: string
          description: of the HTTP request that caused the message
        traceparent:
          type: string
          description: W3C Trace Context, level 1
        x-attempt:
          type: integer
          minimum: 1
          description: number of the attempt; the first is 1
        x-source:
          type: string
          description: the same for one API key, template and sender
        x-not-before:
          type: integer
          description: milliseconds since the epoch, if it has to wait
        x-redelivered:
          type: boolean
          description: set after a wait if an earlier delivery may have sent it
        x-returns:
          type: integer
          description: unsettled deliveries before a wait, if several
    DeadLetterHeaders:
      type: object
      properties:
        x-correlation-id:
          type: string
          description: of the HTTP request that caused the message
        traceparent:
          type: string
          description: W3C Trace Context, level 1
        x-attempt:
          type: integer
          minimum: 1
          description: number of the attempt; the first is 1
        x-source:
          type: string
          description: the same for one API key, template and sender
        x-not-before:
          type: integer
          description: milliseconds since the epoch, if it has to wait
        x-redelivered:
          type: boolean
          description: set after a wait if an earlier delivery may have sent it
        x-returns:
          type: integer
          description: unsettled deliveries before a wait, if several
        x-reason:
          type: string
          description: a stable word such as `attempts_exhausted`
        x-detail:
          type: string
          maxLength: 2000
          description: the reason as a sentence
        x-queue:
          type: string
          description: the queue that it failed in
      required:
      - x-reason
      - x-detail
      - x-queue
