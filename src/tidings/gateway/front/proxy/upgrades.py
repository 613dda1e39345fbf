"""Refuses forwarded requests that a user service of an earlier release would reject or misread."""

from litestar import Request
from litestar.datastructures import State

from tidings.contracts.users.new_features import find_new_feature, may_have_new_fields
from tidings.gateway.front.proxy.forwarding import ForwardingPolicy, buffer_body
from tidings.kit.diagnosis.releases import FORMAT_OF_1_0, FORMAT_OF_1_1, UpgradeGate
from tidings.kit.security.auth import Principal


async def refuse_new_features(
    request: Request[Principal, None, State], policy: ForwardingPolicy, gate: UpgradeGate
) -> ForwardingPolicy:
    """Check a request during an upgrade; returns the policy, with the body if the check has read it.

    Raises:
        Unavailable: `upgrade_in_progress`.
    """
    if not gate.is_closed_for(FORMAT_OF_1_1):
        return policy
    if request.query_params.get("include_paired", "").lower() in {"true", "1"}:
        gate.require("`include_paired`", since=FORMAT_OF_1_0)  # it would be ignored, even in an erasure
    operation = f"{request.method} {request.scope['path'].removeprefix('/v1')}"
    if may_have_new_fields(operation):
        policy = await buffer_body(request, policy)
    if feature := find_new_feature(operation, request.query_params, policy.body):
        gate.require(feature, since=FORMAT_OF_1_1)
    return policy
