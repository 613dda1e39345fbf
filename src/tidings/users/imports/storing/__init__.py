"""Stores the lines that were read, and reports their effect on stored users."""
