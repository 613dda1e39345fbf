"""Merges, which join two users who are the same person.

Merging two users does not update their notifications, because the update would race with the workers.
Instead, queries search under all the ids that the user has had.
"""
