"""`tidings prove --network`: breaks the connections to the backing services, and judges the result.

It does not test Sentinel, a cluster or TCP keepalives, which the proxies' kernel answers. Its silences are
shorter than the time after which RabbitMQ's heartbeats end a connection.
"""
