"""Reads the lines of a file as users or suppressions, without looking at stored users."""
