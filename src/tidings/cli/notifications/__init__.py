"""`tidings send`, `search`, `status`, `cancel`, `repeat` and `explain`: commands for notifications."""
