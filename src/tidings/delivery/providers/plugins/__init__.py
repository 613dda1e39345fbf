"""Runs the providers that are written with `tidings.providers`, whether they are ours or installed.

A plug-in does no I/O, so claims, time limits and unknown outcomes work as for every other provider. Apprise
is not used, because its results do not show whether a retry would cause a duplicate. Anymail blocks while
it sends, and needs Django.
"""
