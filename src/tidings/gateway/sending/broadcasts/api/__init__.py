"""The HTTP API for broadcasts, their corrections and their dry runs."""
