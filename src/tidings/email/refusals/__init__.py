"""Finds the cause when a server rejects an email: one table for replies, bounces and webhooks.

`causes` says who must act and what is affected. `reading` and `phrases` find the cause in a server's reply.
"""
