"""The front: forwarding to other services, the inbox, the API description and the diagnosis."""
