"""`tidings demo`: a shop's day with everything that can go wrong."""
