"""Topics: who follows them, and who has muted them."""
