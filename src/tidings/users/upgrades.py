"""Refuses new features while release 1.0 runs, whose gateway forwards them without a check."""

from typing import Any

from litestar import Request

from tidings.contracts.users.new_features import find_new_feature, may_have_new_fields
from tidings.kit.diagnosis.releases import FORMAT_OF_1_1, UpgradeGate
from tidings.kit.http.query_parameters import refuse_unknown_parameters


async def refuse_unsupported_request(request: Request[Any, Any, Any]) -> None:
    """Reject a request with unknown parameters, or with a feature that waits for the end of an upgrade."""
    await refuse_unknown_parameters(request)
    gate: UpgradeGate = request.app.state.upgrade_gate
    if not gate.is_closed_for(FORMAT_OF_1_1):
        return
    operation = f"{request.method} {request.scope['path']}"
    body = await request.body() if may_have_new_fields(operation) else None
    if feature := find_new_feature(operation, request.query_params, body):
        gate.require(feature, since=FORMAT_OF_1_1)
