"""The shop's newsletters."""

NEWSLETTERS = {"new-products": "New products", "special-offers": "Special offers"}
"""The name of each list in Tidings, by its id."""
