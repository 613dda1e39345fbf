"""Schedules: recurring notifications."""
