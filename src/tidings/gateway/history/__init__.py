"""History: records what happened to notifications, and answers questions about it."""
