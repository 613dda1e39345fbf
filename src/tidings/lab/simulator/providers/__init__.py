"""The servers and APIs of providers, according to their documentation."""
