"""The sender of every email in the comparisons."""

SENDER = "hello@tidings.example"
