"""The email providers and their webhooks: a folder or a file for each.

All providers with an HTTP API read their own error codes in the same way:

- An invalid or inactive recipient is the recipient's error.
- An unverified sender or domain is a credential error that only affects this sender.
- A wrong key or a suspended account is a credential error that affects the whole provider.
- A sandbox is a credential error of unclear scope, because the account still reaches some recipients.
- A rate limit or a used-up quota is a throttle.

Without a known code, the status decides (`delivery.providers.statuses`). `smtp.replies` reads SMTP replies.
"""
