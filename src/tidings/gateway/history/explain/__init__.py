"""`explain`: shows why a notification is in its state.

Dry runs, which use the same words, are in `accept`.
"""
