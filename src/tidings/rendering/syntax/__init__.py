"""Splits the source of a template into tags, HTML and expressions."""
