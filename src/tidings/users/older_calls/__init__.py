"""Pairs, takeovers and placeholders, for calls that do not say whether an address is confirmed."""
