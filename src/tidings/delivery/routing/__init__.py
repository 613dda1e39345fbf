"""Selects the provider for a message: failover, circuit breakers, budgets, bulkheads and backpressure."""
