"""The user service: users with their addresses, preferences and devices.

In the user service, if you add a table with a user id, add a statement for merging its rows to
`users/merges/store.py`. If you add a column to `users`, add a rule for merging it to
`users/merges/rules.py`. Take locks in the order that `users/locks.py` describes.
"""
