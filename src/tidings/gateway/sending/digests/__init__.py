"""Holds the notifications of a category, and sends them as one digest."""
