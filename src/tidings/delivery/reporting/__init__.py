"""Reads messages from the broker, and reports their status to the gateway."""
