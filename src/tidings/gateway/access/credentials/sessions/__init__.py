"""Console sessions: an API key or an ID token is exchanged for a session that expires."""
