"""The client that reports why an address is suppressed, beside a user service of release 1.0."""

from client.remote import Reply, problem
from tidings.client.internal.users import UsersClient
from tidings.contracts.users import SuppressionReason
from tidings.contracts.users.suppressions import SuppressionCause


async def test_entry_is_added_without_its_cause_if_the_route_is_unknown(remote, http):
    """The address is suppressed in any case."""
    remote.replies(problem(404, "not_found"), Reply({}, 201))
    await UsersClient(http).suppress(
        email="ada@example.com",
        reason=SuppressionReason.COMPLAINT,
        source="main",
        cause=SuppressionCause(category="marketing"),
    )
    report, addition = remote.asked
    assert addition.path.endswith("/suppressions")
    assert addition.body == report.body["entry"]
