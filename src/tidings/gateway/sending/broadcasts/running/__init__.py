"""Running broadcasts: their notifications are created in steps, watched, and cancelled after a pause."""
