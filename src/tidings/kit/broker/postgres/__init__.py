"""The broker on PostgreSQL (15 to 19): one table, SKIP LOCKED, leases, LISTEN and NOTIFY."""
