"""The state of a channel's providers. Workers share it through Redis, so any worker can report it."""
