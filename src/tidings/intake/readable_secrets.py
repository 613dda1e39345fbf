"""Reports programs whose password resets are not confidential. The gateway recognises such emails."""

from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

from tidings.contracts.keys import ApiKey
from tidings.contracts.warnings import RequestWarning
from tidings.intake.headers import CONFIDENTIAL_HEADER
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.diagnosis.incidents import ENDS, Incidents

UNMARKED: Final = "unmarked_secret"

_SUBJECT: Final = Subject(Area.SETTINGS, "password resets over SMTP")


class ReadableSecrets:
    """The API keys whose emails have got the warning `unmarked_secret` in this process within a day."""

    def __init__(self) -> None:
        self._by_key = Incidents()
        self.diagnostic_check = DiagnosticCheck(_SUBJECT, self._report_readable_secrets, quick=True)

    def review(
        self, warnings: Sequence[RequestWarning], key: ApiKey, *, is_chosen: bool
    ) -> list[RequestWarning]:
        """Count an email that has this warning. Returns its warnings, with the remedy that works over SMTP.

        `is_chosen` means that the email has the header with `false`, which drops the warning. The gateway
        does not get that value, because it would change the request's fingerprint.
        """
        others = [one for one in warnings if one.code != UNMARKED]
        unmarked = next((one for one in warnings if one.code == UNMARKED), None)
        if unmarked is None or is_chosen:
            return others
        self._by_key.note(str(key.id), key.name)
        message = (
            f"This email seems to let someone sign in, and colleagues can read it. {_describe_remedy(key.id)}"
        )
        return [*others, msgspec.structs.replace(unmarked, message=message)]

    async def _report_readable_secrets(self) -> Iterable[Finding]:
        return [
            _SUBJECT.warning(
                f"The API key {one.detail} sends emails that seem to let someone sign in ({one.summary}). "
                "Everyone who may read notifications can read their links and codes",
                f"{_describe_remedy(one.kind)}. {ENDS}",
            )
            for one in self._by_key.recent()
        ]


def _describe_remedy(key_id: object) -> str:
    return (
        f'Send {{"smtp_confidential": true}} to PATCH /v1/api-keys/{key_id}, which applies within 10 '
        f"minutes. If the email contains no secret, give it the header `{CONFIDENTIAL_HEADER}: false`"
    )
