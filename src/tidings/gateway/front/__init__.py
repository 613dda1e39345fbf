"""The front: the routes for which the gateway speaks for the whole installation."""
