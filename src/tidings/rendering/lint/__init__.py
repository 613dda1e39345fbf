"""Finds the variables and the mistakes in the source of a template."""
