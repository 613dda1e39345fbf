"""`/v1/inbox…`: the inbox of a person, for the front end of your application."""
