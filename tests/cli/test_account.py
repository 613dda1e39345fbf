"""The system user for PostgreSQL if root runs Tidings."""

import secrets
import subprocess
from concurrent.futures import ThreadPoolExecutor

from support.programs import require_program
from support.skips import needs_root
from tidings.cli.engines.account import ensure_user

AT_ONCE = 8


@needs_root
def test_concurrent_installations_share_the_user():
    """Installations that start together on a new machine use the same system user."""
    userdel = require_program("userdel")
    name = f"tidings-test-{secrets.token_hex(4)}"
    try:
        with ThreadPoolExecutor(AT_ONCE) as pool:
            made = list(pool.map(ensure_user, [name] * AT_ONCE))
        assert {entry.pw_uid for entry in made} == {ensure_user(name).pw_uid}
    finally:
        subprocess.run([userdel, name], check=True)
