"""Supports an `Idempotency-Key` on any write: it runs once, and a repeat gets the same response.

These write requests can involve several services, so one transaction cannot cover them. For these requests,
the gateway reserves the idempotency key for a limited time, and stores the response before sending it. A
second request with a reserved key gets 409, because making it wait in PostgreSQL would keep a transaction
open.

Such a write can happen twice if the gateway dies before it has stored the response.
"""
