"""Broadcasts: one notification to everyone in an audience, each recipient once.

If the gateway sent a broadcast while paging through its audience, a crash or a change to the audience could
skip or repeat recipients. So a broadcast first lists its recipients in a table, with unique keys for the
user and the address. Each transaction then creates the notifications for a batch of recipients, and marks
those recipients as done. The gateway queues only as much as the workers can send in a few seconds, so
pausing a broadcast takes effect quickly.

Each recipient costs one more row.
"""
