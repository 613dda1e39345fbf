"""The description of the whole API, from those of the gateway and the services behind it."""
