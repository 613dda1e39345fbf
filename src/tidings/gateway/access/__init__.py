"""Access: who is calling, what the caller may do, and how often."""
