"""Runs work whose cost depends on text from users in separate processes, which may be killed.

A short template can fill the memory or crash a native parser. So compiling and costly rendering run in
separate processes, which have limits and no secrets.
"""
