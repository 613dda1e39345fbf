"""Notifications: their rows, their states, their way to the broker, and their callbacks."""
