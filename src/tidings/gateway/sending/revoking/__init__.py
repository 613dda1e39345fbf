"""Revoking an API key, and stopping the work that would outlive it."""
