"""The gateway's copy of the list of merged users."""
