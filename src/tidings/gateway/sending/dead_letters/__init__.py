"""Dead letters: messages that failed permanently, which can be searched, fixed and replayed.

The gateway moves dead letters into a table, because a queue cannot be searched. Replaying a dead letter
creates a new notification, because a finished notification is never reopened, and its id may already be in
the delivery ledger.

Dead letters contain personal data until they are discarded, redacted or deleted.
"""
