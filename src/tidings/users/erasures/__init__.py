"""Erases users, immediately or after a last notification. `store.py` lists what is removed and kept."""
