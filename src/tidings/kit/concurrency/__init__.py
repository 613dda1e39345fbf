"""Tools for asyncio: supervised tasks, batching, fair queuing, timers and a circuit breaker."""
