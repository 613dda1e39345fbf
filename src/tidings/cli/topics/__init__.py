"""`tidings topics`: followers and mutes."""
