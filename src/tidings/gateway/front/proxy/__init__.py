"""Requests forwarded to other services: users, templates, webhooks and the pages for recipients."""
