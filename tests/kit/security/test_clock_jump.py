"""Service tokens when the time of day jumps."""

import os
import subprocess
import sys
from datetime import timedelta

import jwt
import pytest

from stories.clock import Clock
from support.servers import SERVICE_SECRET

SIGNER = f"""
import sys
from tidings.kit.security.auth import ServiceTokens
tokens = ServiceTokens("gateway", {SERVICE_SECRET!r})
for _ in sys.stdin:
    print(tokens.sign("users"), flush=True)
"""

pytestmark = pytest.mark.system


def test_token_is_renewed_after_a_jump(tmp_path):
    """A process that has cached a token gives out a valid one when the date is an hour later."""
    clock = Clock(tmp_path)
    with subprocess.Popen(
        [sys.executable, "-c", SIGNER],
        env=os.environ | clock.variables,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as signer:
        print(file=signer.stdin, flush=True)
        assert signer.stdout.readline()
        clock.move_date(timedelta(hours=1))
        after_jump = clock.now()
        token, _ = signer.communicate("\n")
    assert jwt.decode(token.strip(), options={"verify_signature": False})["exp"] > after_jump.timestamp()
