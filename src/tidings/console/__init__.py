"""The console for operators: web pages that call the gateway with the permissions of the signed-in person.

Build a new page from the macros in `console/layout/parts.html`, and write counts with the filter `plural`.
The labels for states are in `layout/words.py`. Use the `bad` tone only for something that the reader must
act on.
"""
