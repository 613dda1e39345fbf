"""A page with a bell, at `/bell/`: how the inbox looks in an application, and what the application needs."""
