"""Sending: every way to create a notification, and to stop or repeat one."""
