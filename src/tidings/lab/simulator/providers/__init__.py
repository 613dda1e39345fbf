"""The servers and APIs of providers, according to their documentation.

docs/testing.md lists their credentials. The start of a device's token selects its outcome: see the constants
named `…_PREFIX` in each push provider, and the tables in `expo.py`.
"""
