"""Searching notifications, and reading one with its timeline."""
