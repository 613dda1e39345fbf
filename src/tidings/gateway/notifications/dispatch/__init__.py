"""Publishes stored notifications to the broker when they are due."""
