"""Consumes messages, runs the steps of their delivery, and settles them with the broker."""
