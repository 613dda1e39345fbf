"""Changes to templates: versions, drafts, the archive.

Each process checks for new versions once a second, so a request to publish a template waits a second before
it returns. Everything that you send afterwards therefore uses the new version.
"""
