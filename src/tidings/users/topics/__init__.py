"""The followers and mutes of topics."""
