"""Erases users, immediately or after a last notification. `store.py` lists what is removed and kept.

If you erase an account whose unconfirmed address also belongs to a guest, there is no safe default. Erasing
the guest may delete a stranger's data, and keeping the guest may leave the person's data behind. So the
caller must choose. Erasing a user does not opt their address out, because the person may return, and another
account may share the address.
"""
