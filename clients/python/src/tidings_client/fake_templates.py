"""The test double's checks of templates, by the file that `tidings templates` keeps in their folder."""

from collections.abc import Iterable, Mapping
from os import PathLike
from pathlib import Path
from typing import Any

import msgspec

from tidings_client.errors import Fault, Problem, Refused

FILE = "test-double.json"


class _Template(msgspec.Struct, frozen=True):
    default_channels: list[str]
    variables: dict[str, list[str]]
    required_by_schema: list[str]


class FakeTemplates:
    """The templates of a folder, and the variables that each of them needs.

    Raises:
        Refused: `not_configured`: the file is missing or damaged.
    """

    def __init__(self, folder: str | PathLike[str]) -> None:
        self._file = Path(folder, FILE)
        try:
            self._templates = msgspec.json.decode(self._file.read_bytes(), type=dict[str, _Template])
        except (OSError, msgspec.DecodeError) as error:
            detail = (
                f"{self._file.absolute()} cannot be read: {error}. "
                f"To write it, run `tidings templates pull --folder {folder}`, or `push`"
            )
            raise Refused(Problem(code="not_configured", detail=detail)) from error

    def check(self, request: Mapping[str, Any]) -> None:
        """Raise `Refused` with the gateway's code if a request does not fit its template."""
        name = request.get("template_id")
        if name is None:
            return
        template = self._templates.get(name)
        if template is None:
            message = (
                f"There is no template {name!r} in {self._file}. If the server has it, run `tidings "
                "templates pull`. If you have just added its files, run `tidings templates lint`"
            )
            raise _build_error(message, [Fault("$.template_id", message)], code="unknown_template")
        channels = _named_channels(request) or dict.fromkeys(template.default_channels, "$.channel")
        for channel, field in channels.items():
            if channel not in template.variables:
                message = f"The template {name} has no {channel} form"
                raise _build_error(message, [Fault(field, message)], code="template_lacks_channel")
        given = request.get("variables") or {}
        printed = (variable for channel in channels for variable in template.variables[channel])
        _require_variables(printed, given, f"The template {name}", code="missing_variable")
        _require_variables(
            template.required_by_schema, given, f"The schema of {name}", code="invalid_variables"
        )


def _named_channels(request: Mapping[str, Any]) -> dict[str, str]:
    """The channels of a request, each with the field that names it."""
    fields = {
        "$.channel": request.get("channel"),
        **{f"$.also[{index}]": channel for index, channel in enumerate(request.get("also") or ())},
        "$.fallback.channel": (request.get("fallback") or {}).get("channel"),
    }
    return {channel: field for field, channel in fields.items() if channel}


def _require_variables(needed: Iterable[str], given: Mapping[str, Any], subject: str, *, code: str) -> None:
    if missing := [name for name in dict.fromkeys(needed) if name not in given]:
        errors = [Fault(f"$.variables.{name}", "This value is missing") for name in missing]
        detail = f"{subject} needs values for: {', '.join(missing)}"
        raise _build_error(detail, errors, code=code)


def _build_error(detail: str, errors: list[Fault], *, code: str) -> Refused:
    return Refused(Problem(code=code, status=422, detail=detail, errors=errors))
