"""Documented responses of each provider, and their interpretation.

The simulator gives most of them as well. Here they have their sources, so that a wrong assumption cannot be
on both sides.
"""

from collections.abc import Mapping
from typing import Any

import msgspec
import pytest
from aiohttp import web

from push.answers import answering, serving
from push.outside import misbehave_as
from push.ways import Outside, open_way
from support.provider_kinds import list_kinds
from tidings.contracts.codes import ErrorOwner
from tidings.contracts.push import RenderedPush
from tidings.delivery.outcome import Evidence, ProviderAccepted, ProviderResponse, Refused
from tidings.push.providers.registry import PUSH_KINDS
from tidings.push.providers.webpush.encryption import BRIDGED_BYTES

RECIPIENT, CONTENT, CREDENTIAL = ErrorOwner.RECIPIENT, ErrorOwner.CONTENT, ErrorOwner.CREDENTIAL
THROTTLE, OUTAGE = ErrorOwner.THROTTLE, ErrorOwner.OUTAGE
ALL = Evidence.PROVIDER
ONE = Evidence.RECIPIENT
UNCLEAR = Evidence.UNCLEAR

FCM_ERROR = "type.googleapis.com/google.firebase.fcm.v1.FcmError"
ERROR_INFO = "type.googleapis.com/google.rpc.ErrorInfo"


def google(code: int, status: str, message: str, *details: Mapping[str, Any]) -> web.Response:
    error = {"code": code, "message": message, "status": status, "details": details}
    return web.json_response({"error": error}, status=code)


def fcm(code: int, status: str, error: str, message: str = "") -> web.Response:
    return google(code, status, message, {"@type": FCM_ERROR, "errorCode": error})


def meaning(answer: ProviderResponse) -> tuple[ErrorOwner, Evidence, bool]:
    """The owner of the error, whom it affects, and whether the device is dead."""
    assert isinstance(answer, Refused), answer
    return answer.owner, answer.evidence, answer.dead


@pytest.mark.parametrize(
    ("reply", "owner", "evidence"),
    [
        # https://firebase.google.com/docs/reference/fcm/rest/v1/ErrorCode
        (fcm(400, "INVALID_ARGUMENT", "INVALID_ARGUMENT"), CONTENT, ALL),
        (fcm(404, "NOT_FOUND", "UNREGISTERED"), RECIPIENT, ALL),
        (fcm(403, "PERMISSION_DENIED", "SENDER_ID_MISMATCH"), CREDENTIAL, ONE),
        (fcm(429, "RESOURCE_EXHAUSTED", "QUOTA_EXCEEDED", "Device message rate exceeded"), THROTTLE, ONE),
        (fcm(503, "UNAVAILABLE", "UNAVAILABLE"), OUTAGE, ALL),
        (fcm(500, "INTERNAL", "INTERNAL"), OUTAGE, UNCLEAR),
        (fcm(401, "UNAUTHENTICATED", "THIRD_PARTY_AUTH_ERROR"), CREDENTIAL, ONE),
        # The same with a text about our access token, which is valid:
        # https://github.com/firebase/firebase-admin-node/issues/3215
        (
            fcm(
                401, "UNAUTHENTICATED", "THIRD_PARTY_AUTH_ERROR", "Request is missing required authentication"
            ),
            CREDENTIAL,
            ONE,
        ),
        # https://firebase.google.com/docs/cloud-messaging/error-codes
        (
            fcm(
                400,
                "INVALID_ARGUMENT",
                "INVALID_ARGUMENT",
                "The registration token is not a valid FCM registration token",
            ),
            RECIPIENT,
            ALL,
        ),
        (fcm(400, "INVALID_ARGUMENT", "INVALID_ARGUMENT", "APNs device token is disabled."), RECIPIENT, ALL),
        (google(403, "PERMISSION_DENIED", "The account may not send for this project"), CREDENTIAL, ALL),
        # The project's quota: https://github.com/firebase/firebase-admin-go/issues/719
        (
            google(
                429,
                "RESOURCE_EXHAUSTED",
                "Quota exceeded for quota metric 'Send requests' and limit 'Send requests per minute'",
                {"@type": ERROR_INFO, "reason": "RATE_LIMIT_EXCEEDED", "domain": "googleapis.com"},
            ),
            THROTTLE,
            ALL,
        ),
        # A rejected access token: https://cloud.google.com/apis/design/errors
        (
            google(
                401,
                "UNAUTHENTICATED",
                "Request had invalid authentication credentials",
                {"@type": ERROR_INFO, "reason": "ACCESS_TOKEN_EXPIRED", "domain": "googleapis.com"},
            ),
            CREDENTIAL,
            ALL,
        ),
    ],
)
async def test_documented_fcm_errors(
    outside: Outside, reply: web.Response, owner: ErrorOwner, evidence: Evidence
) -> None:
    """An error of one device does not affect others: without Apple's key, Android still works."""
    async with answering(reply) as url, open_way("fcm", outside, url=url) as way:
        answer = await way.send()
    assert meaning(answer) == (owner, evidence, owner is RECIPIENT)


@pytest.mark.parametrize(
    ("status", "owner", "evidence"),
    [(504, ErrorOwner.AMBIGUOUS, ALL), (407, CREDENTIAL, ALL), (425, OUTAGE, UNCLEAR), (502, OUTAGE, ALL)],
)
@pytest.mark.parametrize("kind", list_kinds(PUSH_KINDS))
async def test_status_means_the_same_as_on_other_channels(
    outside: Outside, kind: str, status: int, owner: ErrorOwner, evidence: Evidence
) -> None:
    """After a 504, the server behind the gateway may have accepted the push, so the outcome is unknown."""
    async with answering(web.Response(status=status)) as url:
        # Apple only speaks HTTP/2, and a browser's subscription names its own push service.
        changes = {"apns": {}, "webpush": {"reaching": url[7:]}}.get(kind, {"url": url})
        async with open_way(kind, outside, **changes) as way:
            device = await way.device()
            if kind == "apns":
                await misbehave_as(outside.simulator, kind, status=status)
            elif kind == "webpush":
                device = msgspec.structs.replace(device, token=f"{url}/x")
            answer = await way.send(to=device)
    assert meaning(answer) == (owner, ONE if kind == "webpush" else evidence, False)


def expo(error: str) -> web.Response:
    ticket = {"status": "error", "message": "…", "details": {"error": error}}
    return web.json_response({"data": ticket})


def expo_request(status: int, code: str) -> web.Response:
    return web.json_response({"errors": [{"code": code, "message": "…"}]}, status=status)


@pytest.mark.parametrize(
    ("reply", "owner", "evidence"),
    [
        # https://docs.expo.dev/push-notifications/sending-notifications/#individual-errors
        (expo("DeviceNotRegistered"), RECIPIENT, ALL),
        (expo("MessageTooBig"), CONTENT, ALL),
        (expo("MessageRateExceeded"), THROTTLE, ONE),
        (expo("MismatchSenderId"), CREDENTIAL, ONE),
        (expo("InvalidCredentials"), CREDENTIAL, ONE),
        # https://github.com/expo/expo-server-sdk-node/blob/main/src/ExpoClient.ts
        (expo("DeveloperError"), CONTENT, ALL),
        (expo("ExpoError"), OUTAGE, UNCLEAR),
        (expo("ProviderError"), OUTAGE, UNCLEAR),
        # https://docs.expo.dev/push-notifications/sending-notifications/#request-errors
        (expo_request(429, "TOO_MANY_REQUESTS"), THROTTLE, ALL),
        (expo_request(400, "PUSH_TOO_MANY_EXPERIENCE_IDS"), CONTENT, ALL),
        (expo_request(400, "PUSH_TOO_MANY_NOTIFICATIONS"), CONTENT, ALL),
        (expo_request(401, "UNAUTHORIZED"), CREDENTIAL, ALL),
        # The access token is not for this device's project: https://github.com/expo/expo/issues/17107
        (expo_request(403, "UNAUTHORIZED"), CREDENTIAL, UNCLEAR),
    ],
)
async def test_documented_expo_errors(
    outside: Outside, reply: web.Response, owner: ErrorOwner, evidence: Evidence
) -> None:
    """Credentials belong to one platform: Apple's devices work without a key for Google's."""
    async with answering(reply) as url, open_way("expo", outside, url=url) as way:
        answer = await way.send()
    assert meaning(answer) == (owner, evidence, owner is RECIPIENT)


@pytest.mark.parametrize(
    ("status", "reason", "owner", "evidence"),
    [
        # https://developer.apple.com/documentation/usernotifications/handling-notification-responses-from-apns
        (400, "BadCollapseId", CONTENT, ALL),
        (400, "BadDeviceToken", RECIPIENT, ALL),
        (400, "BadExpirationDate", CONTENT, ALL),
        (400, "BadMessageId", CONTENT, ALL),
        (400, "BadPriority", CONTENT, ALL),
        (400, "BadTopic", CREDENTIAL, ALL),
        (400, "DeviceTokenNotForTopic", RECIPIENT, ALL),
        (400, "DuplicateHeaders", CONTENT, ALL),
        (400, "IdleTimeout", OUTAGE, ALL),
        (400, "InvalidPushType", CONTENT, ALL),
        (400, "MissingDeviceToken", CONTENT, ALL),
        (400, "MissingTopic", CREDENTIAL, ALL),
        (400, "PayloadEmpty", CONTENT, ALL),
        (400, "TopicDisallowed", CREDENTIAL, ALL),
        (403, "BadCertificate", CREDENTIAL, ALL),
        (403, "BadCertificateEnvironment", CREDENTIAL, ALL),
        (403, "ExpiredProviderToken", CREDENTIAL, ALL),
        (403, "Forbidden", CREDENTIAL, UNCLEAR),
        (403, "InvalidProviderToken", CREDENTIAL, ALL),
        (403, "MissingProviderToken", CREDENTIAL, ALL),
        (403, "UnrelatedKeyIdInToken", CREDENTIAL, ALL),
        (403, "BadEnvironmentKeyIdInToken", CREDENTIAL, ALL),
        (404, "BadPath", CREDENTIAL, ALL),
        (405, "MethodNotAllowed", CREDENTIAL, ALL),
        (410, "ExpiredToken", RECIPIENT, ALL),
        (410, "Unregistered", RECIPIENT, ALL),
        (413, "PayloadTooLarge", CONTENT, ALL),
        (429, "TooManyProviderTokenUpdates", THROTTLE, ALL),
        (429, "TooManyRequests", THROTTLE, ONE),
        (500, "InternalServerError", OUTAGE, UNCLEAR),
        (503, "ServiceUnavailable", OUTAGE, ALL),
        (503, "Shutdown", OUTAGE, ALL),
    ],
)
async def test_documented_apns_errors(
    outside: Outside, status: int, reason: str, owner: ErrorOwner, evidence: Evidence
) -> None:
    """All reasons in Apple's table, in Apple's format."""
    async with open_way("apns", outside) as way:
        assert isinstance(
            await way.send(), ProviderAccepted
        )  # Apple knows our devices, so the token of another one may be dead
        await misbehave_as(outside.simulator, "apns", status=status, reason=reason)
        answer = await way.send()
    assert meaning(answer) == (owner, evidence, owner is RECIPIENT and reason != "DeviceTokenNotForTopic")


def apple(status: int, reason: str) -> web.Response:
    return web.json_response({"reason": reason}, status=status)


def mozilla(status: int, errno: int) -> web.Response:
    return web.json_response({"code": status, "errno": errno, "error": "…", "message": "…"}, status=status)


MICROSOFT_THROTTLES = web.Response(
    status=406,
    headers={"Retry-After": "900", "X-WNS-STATUS": "appthrottled", "X-WNS-NOTIFICATIONSTATUS": "…"},
)


@pytest.mark.parametrize(
    ("reply", "owner", "wait"),
    [
        # https://developer.apple.com/documentation/usernotifications/sending-web-push-notifications-in-web-apps-and-browsers
        (apple(400, "VapidPkHashMismatch"), CREDENTIAL, None),
        (apple(400, "BadWebPushTopic"), CONTENT, None),
        (apple(403, "BadJwtToken"), CREDENTIAL, None),
        (apple(410, "Unregistered"), RECIPIENT, None),
        (apple(413, "PayloadTooLarge"), CONTENT, None),
        (apple(429, "TooManyRequests"), THROTTLE, None),
        # https://learn.microsoft.com/windows/apps/design/shell/tiles-and-notifications/push-request-response-headers
        # and, for its headers, https://github.com/web-push-libs/web-push-csharp/issues/93
        (MICROSOFT_THROTTLES, THROTTLE, 900),
        # https://mozilla-services.github.io/autopush-rs/errors.html
        (mozilla(400, 110), CONTENT, None),
        (mozilla(401, 109), CREDENTIAL, None),
        (mozilla(404, 102), RECIPIENT, None),
        (mozilla(410, 106), RECIPIENT, None),
        (mozilla(413, 104), CONTENT, None),
        (mozilla(502, 902), OUTAGE, None),
        (mozilla(503, 201), OUTAGE, None),
        # https://pushpad.xyz/blog/web-push-errors-explained-with-http-status-codes/
        (web.Response(status=400, text="<TITLE>UnauthorizedRegistration</TITLE>"), CREDENTIAL, None),
        (web.Response(status=403, text="the VAPID credentials do not correspond"), CREDENTIAL, None),
    ],
)
async def test_documented_webpush_errors(
    outside: Outside, reply: web.Response, owner: ErrorOwner, wait: float | None
) -> None:
    """Each push service has its own errors, which do not affect the others."""
    async with answering(reply) as url, open_way("webpush", outside, reaching=url[7:]) as way:
        browser = msgspec.structs.replace(await way.device(), token=f"{url}/x")
        answer = await way.send(to=browser)
    assert meaning(answer) == (owner, ONE, owner is RECIPIENT)
    assert isinstance(answer, Refused)
    assert answer.retry_after == wait


async def test_push_to_firefox_on_android_is_shortened(outside: Outside) -> None:
    """Mozilla's service accepts more than it can forward, so a shorter push is sent again."""
    sizes = []

    # https://github.com/mozilla-services/autopush-rs, autoendpoint/src/routers
    async def bridge(request: web.Request) -> web.Response:
        sizes.append(len(await request.read()))
        return mozilla(413, 104) if sizes[-1] > BRIDGED_BYTES else web.Response(status=201)

    async with serving(bridge) as url, open_way("webpush", outside, reaching=url[7:]) as way:
        browser = msgspec.structs.replace(await way.device(), token=f"{url}/x")
        long = RenderedPush(title="Hi", body="ö" * 1_900)
        answer = await way.send(long, to=browser)
    assert isinstance(answer, ProviderAccepted)
    assert BRIDGED_BYTES - 2 <= sizes[1] <= BRIDGED_BYTES < sizes[0]


@pytest.mark.parametrize(
    ("status", "body", "owner"),
    [
        # https://documentation.onesignal.com/reference/create-message
        (200, {"id": "", "errors": {"invalid_player_ids": ["{id}"]}}, RECIPIENT),
        (200, {"id": "", "errors": {"invalid_aliases": {"onesignal_id": ["{id}"]}}}, RECIPIENT),
        (400, {"errors": ["Message Notifications must have English language content"]}, CONTENT),
        (429, {"errors": ["API rate limit exceeded"]}, THROTTLE),
        # https://github.com/OneSignal/onesignal-rust-api/blob/main/src/errors.rs
        (200, {"id": "", "errors": ["All included players are not subscribed"]}, RECIPIENT),
        (
            403,
            {"errors": ["Access denied.  Please include an 'Authorization: ...' header"]},
            CREDENTIAL,
        ),
        (400, {"errors": ["You must include which players, segments, or tags you wish"]}, CONTENT),
        (503, {"errors": ["Service temporarily unavailable"]}, OUTAGE),
    ],
)
async def test_documented_onesignal_errors(
    outside: Outside, status: int, body: dict[str, Any], owner: ErrorOwner
) -> None:
    """Without an id, there is no success. An invalid subscription may only be turned off."""
    async with open_way("onesignal", outside) as way:
        target = await way.device()
    encoded = msgspec.json.encode(body).replace(b"{id}", target.token.encode())
    reply = web.Response(status=status, body=encoded, content_type="application/json")
    async with answering(reply) as url, open_way("onesignal", outside, url=url) as way:
        answer = await way.send(to=target)
    assert meaning(answer) == (owner, ALL, False)
