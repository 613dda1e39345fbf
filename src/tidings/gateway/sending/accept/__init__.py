"""Accepting a notification: from the request to the commit that the 202 stands for."""
