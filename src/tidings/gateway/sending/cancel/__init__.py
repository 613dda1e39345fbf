"""Cancelling notifications. Each cancel is decided in one place, and the workers respect it."""
