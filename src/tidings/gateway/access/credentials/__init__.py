"""Authentication of callers: API keys, roles, and access tokens signed with keys that all gateways share.

You set the first API key in an environment variable. If Tidings generated and logged the key, it would end
up in your log service. A set-up page would give the key to whoever visited first.
"""
