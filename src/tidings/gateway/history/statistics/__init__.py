"""Statistics: outcomes of notifications, by the hour in which they were accepted."""
