"""The state of the providers of all channels."""
