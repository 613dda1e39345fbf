"""Prepares a message for its provider: look-ups, consent, rendering and frequency caps."""
