"""Examples in the API description: a batch with one template for two users, one of whom does not exist."""

from litestar.enums import RequestEncodingType
from litestar.openapi import ResponseSpec
from litestar.openapi.spec import Example
from litestar.params import BodyKwarg
from msgspec.structs import asdict

from tidings.contracts.batches import BatchAnswer, DryBatch, DryBatchItem
from tidings.contracts.codes import Step, Verdict
from tidings.contracts.explaining import ExplainedStep, Would
from tidings.gateway.history.explain.examples import DRY_RUN
from tidings.gateway.sending.accept.examples import ACCEPTED, REQUEST

ONE_TEMPLATE = {
    "defaults": {
        "channel": "email",
        "template_id": "welcome",
        "variables": {"name": "friend", "link": "https://example.com/start"},
    },
    "notifications": [
        {"to": "ada@example.com", "request_id": "launch-1", "variables": {"name": "Ada"}},
        {"user_id": "nobody", "request_id": "launch-2"},
    ],
}
SEPARATE = {"notifications": [REQUEST, REQUEST | {"request_id": "order-18", "channel": "push"}]}
RESULTS = {
    "accepted": 1,
    "refused": 1,
    "items": [
        {"index": 0} | ACCEPTED | {"request_id": "launch-1"},
        {
            "index": 1,
            "problem": {
                "status": 422,
                "code": "unknown_user",
                "detail": "There is no user 'nobody'",
                "errors": [{"field": "$.user_id", "message": "There is no user 'nobody'"}],
            },
        },
    ],
}
DRY_BATCH = DryBatch(
    send=0,
    wait=1,
    not_send=1,
    unknown=0,
    items=[
        DryBatchItem(index=0, **asdict(DRY_RUN)),
        DryBatchItem(
            index=1,
            would=Would.NOT_SEND,
            code="unknown_user",
            detail="There is no user 'nobody'",
            steps=[
                ExplainedStep(step=Step.IDEMPOTENCY, verdict=Verdict.PASSED),
                ExplainedStep(step=Step.LIMITS, verdict=Verdict.PASSED),
                ExplainedStep(
                    step=Step.CONTACT,
                    verdict=Verdict.STOPPED,
                    detail="unknown_user: There is no user 'nobody'",
                ),
            ],
        ),
    ],
)

BATCH_BODY = BodyKwarg(
    media_type=RequestEncodingType.JSON, examples=[Example(value=ONE_TEMPLATE), Example(value=SEPARATE)]
)
BATCH_RESPONSE = ResponseSpec(
    BatchAnswer, description="The result for each notification", examples=[Example(value=RESULTS)]
)
DRY_BATCH_RESPONSE = ResponseSpec(
    DryBatch,
    description="The result that each notification would have. Nothing was sent, stored or counted",
    examples=[Example(value=DRY_BATCH)],
)
