"""Prometheus metrics of queues and of waiting notifications."""
