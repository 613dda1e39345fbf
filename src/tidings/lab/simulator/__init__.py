"""Simulates mail servers, email and SMS providers, push and chat services, with faults on request."""
