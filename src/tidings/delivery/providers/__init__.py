"""The parts that providers of all channels share: the registry, HTTP APIs, the console and the sandbox.

You need the base classes in `providers/http.py` and `delivery/channel.py` only if the provider sends push
notifications, sends in batches or does its own I/O. If you use these classes, your code must report whom
each error affects. `Evidence.PROVIDER` can pause the whole provider, so use it only if every message would
get the error, as with a rejected login.
"""
