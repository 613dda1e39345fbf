"""Authentication of callers: API keys, roles, and access tokens signed with keys that all gateways share."""
