"""Batches: many notifications in one request."""
