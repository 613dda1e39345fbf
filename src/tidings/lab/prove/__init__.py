"""`tidings prove`: kills the processes of a separate installation repeatedly, then compares three records."""
