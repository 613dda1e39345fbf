"""Reading the content of a notification, and sending it again."""
