"""The limits on memory add up to what the manual asks for."""

from tidings.contracts.codes import Priority
from tidings.kit.concurrency import memory_shares as shares


def test_shares_fit_into_the_container():
    """The services fit into 512 MB even if all shares are full."""
    of_process = shares.SERVICES_BYTES + shares.MAX_LARGE_BODIES_BYTES + shares.MAX_ANONYMOUS_BYTES
    of_priority = shares.MAX_DOWNLOADS_BYTES + shares.MAX_EMAIL_FILES_BYTES
    assert of_process + len(Priority) * of_priority < 512_000_000
