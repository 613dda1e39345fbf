"""Keeps two installations from sharing a Redis or a broker.

A staging system is often restored from a production backup, and may still have the URLs of production's
Redis and broker. So Redis and the broker store the ids of the installation that used them first. Other
installations refuse to use them. `tidings restore` gives the restored installation new ids, because Tidings
cannot know whether the original is still running.

If a restored installation should use the original's Redis and broker, you must run `tidings take-over`.
"""
