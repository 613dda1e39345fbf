"""The push providers: a folder or a file for each.

Devices do not name their app. Each provider of their kind is asked instead, so stored devices keep working
when an app is added.
"""
