"""Finds problems in this installation, with the help of all its services."""
