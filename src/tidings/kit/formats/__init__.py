"""Reads and writes common formats, such as dates, phone numbers, colours and CSV."""
