"""The page with replies to text messages."""
