"""A cancel with `withdraw`, which also reaches inboxes and closed digests."""
