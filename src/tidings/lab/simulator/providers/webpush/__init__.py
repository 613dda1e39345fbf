"""A simulated push service for browsers, including the browsers."""
