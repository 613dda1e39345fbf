"""Twilio's API for text messages, with its status callbacks and the messages that it receives."""
