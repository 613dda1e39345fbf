"""Service tokens when the time of day jumps."""

import os
import subprocess
import sys
from datetime import timedelta

import pytest

from stories.clock import Clock
from support.servers import SERVICE_SECRET

CALLER = f"""
import sys
from tidings.kit.security.auth import ServiceTokens
gateway = ServiceTokens("gateway", {SERVICE_SECRET!r})
users = ServiceTokens("users", {SERVICE_SECRET!r})
for _ in sys.stdin:
    print(users.check(gateway.sign("users")).owner, flush=True)
"""

pytestmark = pytest.mark.system


@pytest.mark.parametrize("hours", [1, -1])
def test_token_is_renewed_after_a_jump(tmp_path, hours):
    """A service that has cached a token is still accepted when the time of day is later or earlier."""
    clock = Clock(tmp_path)
    with subprocess.Popen(
        [sys.executable, "-c", CALLER],
        env=os.environ | clock.variables,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as caller:
        print(file=caller.stdin, flush=True)
        assert caller.stdout.readline() == "gateway\n"
        clock.move_date(timedelta(hours=hours))
        assert caller.communicate("\n")[0] == "gateway\n"
