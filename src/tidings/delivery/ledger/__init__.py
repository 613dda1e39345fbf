"""The delivery ledger. A worker claims each send in it, so that a repeated message is sent only once."""
