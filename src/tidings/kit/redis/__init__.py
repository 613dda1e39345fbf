"""Access to Redis or Valkey: a single server, Sentinel or a cluster."""
