"""Callbacks: events of notifications, posted to the endpoints of those who sent them.

Pending callbacks are stored in a table, because their retries can last for hours, and operators need to see
and change them meanwhile.
"""
