"""Writes an email as bytes (RFC 5322, MIME).

This does not use `email.message`, which treats every U+2028 as a line break, rejects addresses with letters
beyond ASCII, and takes many times as long. Tests compare the result with the standard parser.
"""
