"""Opt-outs that recipients chose themselves. `lookup.py` explains which of them stop a notification."""
