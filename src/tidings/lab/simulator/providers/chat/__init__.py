"""The chat services, and a receiver for plain webhooks."""
