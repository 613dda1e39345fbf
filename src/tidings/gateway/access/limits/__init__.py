"""Rate limits: for the requests of an API key, and for the notifications to one recipient."""
