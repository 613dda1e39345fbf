"""How long a test waits for anything. These limits only end a hang, so a slow machine never reaches them."""

import os

TIMEOUT = float(os.environ.get("TEST_TIMEOUT", "300"))
"""Seconds for a condition, a response, a page or a command. Lower it while you work on a failing test."""
LONG_TIMEOUT = 4 * TIMEOUT
"""The same for work that takes minutes on a fast machine, such as a backlog at full size."""
