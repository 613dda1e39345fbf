"""Checks a notification against its template: does the template exist, and do the variables fit?"""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from cachetools import LRUCache
from msgspec import UNSET, UnsetType

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.templates import TemplatesClient
from tidings.contracts.codes import Channel
from tidings.contracts.expiry import UnusableExpiry
from tidings.contracts.secrets import HIDDEN, json_path, value_at
from tidings.contracts.templates import CompiledTemplate
from tidings.kit.errors import FieldFault, Unavailable, Unprocessable, invalid_field, invalid_fields
from tidings.kit.telemetry.outages import log_outage
from tidings.rendering.faults import advice_for_missing
from tidings.rendering.lint.source import TemplateReader
from tidings.rendering.schemas.secrets import all_paths, secret_paths
from tidings.rendering.schemas.variables import check_variables
from tidings.rendering.syntax.expressions import Path
from tidings.rendering.trials import list_missing


@dataclass(frozen=True, slots=True)
class CheckedTemplate:
    """The version to send, the paths of the secret values in the variables, the category and the template.

    All can be None if the template service is not responding. The worker then checks the template.
    """

    version: int | None
    secrets: list[list[str]] | None
    category: str | None
    compiled: CompiledTemplate | None = None
    lifetime: float | UnsetType = UNSET
    """The seconds after which the template lets the notification expire."""
    zoned_times: Sequence[Path] = ()
    """The variables that the template converts to a time zone."""
    leaves_expiry_to_worker: bool = False


class TemplateChecks:
    """Checks notifications against their templates."""

    def __init__(self, templates: TemplatesClient) -> None:
        self._templates = templates
        self._zoned_times: LRUCache[tuple[str, int], Sequence[Path]] = LRUCache(10_000)
        self._reading = asyncio.Lock()

    async def check(
        self,
        template_id: str,
        variables: dict[str, Any],
        channels: Mapping[Channel, str],
        *,
        version: int | None = None,
        fresh: bool = False,
        may_lack: bool = False,
        needs_expiry: bool = False,
    ) -> CheckedTemplate:
        """Check variables against a `version` of a template, by default the newest.

        The template must have content for all `channels`; with `may_lack`, channels without content are
        skipped. `channels` maps each to the request field to name in errors. `fresh` bypasses the cache of
        newest versions. Without it, the request passes unchecked if the template cannot be loaded.
        `needs_expiry`: the notification has no expiry of its own, so that of the template applies.

        Raises:
            Unprocessable: the notification could never be delivered.
            Unavailable: `fresh` is set, and the template service is not responding.
        """
        try:
            template = await self._fetch_template(template_id, version, fresh=fresh)
        except (RemoteUnavailable, RemoteProblem) as error:
            if fresh:
                raise _templates_unavailable_error(error) from error
            log_outage("accepted_unchecked", what="template", error=str(error))
            return CheckedTemplate(version, None, None, leaves_expiry_to_worker=needs_expiry)
        if template is None and version is not None:
            message = f"The template {template_id!r} has no version {version}"
            raise invalid_field("$.template_version", message, code="unknown_version")
        if template is None:
            raise _unknown_template_error(template_id)
        if may_lack:
            channels = {one: field for one, field in channels.items() if one in template.variables}
        _check_channels(template, channels)
        _check_variables(template, variables, channels)
        secrets = _find_secret_paths(template, variables)
        lifetime = _find_lifetime(template, variables) if needs_expiry else UNSET
        zoned_times = await self._find_zoned_times(template)
        return CheckedTemplate(template.version, secrets, template.category, template, lifetime, zoned_times)

    async def require_newest(self, template_id: str) -> CompiledTemplate:
        """Fetch the newest version of a template, for a request that leaves the choice of channels to it.

        Raises:
            Unprocessable: there is no such template.
            Unavailable: the template service is not responding, and the template is not cached.
        """
        template = await self.fetch_version(template_id, None)
        if template is None:
            raise _unknown_template_error(template_id)
        return template

    async def uses_variable(self, template_id: str, name: str, version: int | None = None) -> bool:
        """Whether a `version` of a template, by default the newest, prints a variable on any channel."""
        template = await self.fetch_version(template_id, version, fresh=True)
        return template is not None and any(name in names for names in template.variables.values())

    async def fetch_version(
        self, template_id: str, version: int | None, *, fresh: bool = False
    ) -> CompiledTemplate | None:
        """A `version` of a template, archived or not, by default the newest; None if it does not exist.

        Raises:
            Unavailable: the template service is not responding, and the version is not cached.
        """
        try:
            return await self._fetch_template(template_id, version, fresh=fresh)
        except (RemoteUnavailable, RemoteProblem) as error:
            raise _templates_unavailable_error(error) from error

    async def current_secret_paths(self, template_id: str, variables: Mapping[str, Any]) -> list[list[str]]:
        """The paths of the `variables` that the newest version of a template marks as secret.

        If the template cannot be loaded, all variables count as secret, so that no secret is revealed.
        """
        template = await self.newest(template_id)
        return all_paths(variables) if template is None else secret_paths(template.schema, variables)

    async def newest(self, template_id: str) -> CompiledTemplate | None:
        """The newest version of a template; None if there is none, or if the service is not responding."""
        try:
            return await self._templates.newest(template_id)
        except RemoteUnavailable, RemoteProblem:
            return None

    async def _find_zoned_times(self, template: CompiledTemplate) -> Sequence[Path]:
        """The variables that a template converts to a time zone. Each version is read once."""
        version = (template.id, template.version)
        if version in self._zoned_times:
            return self._zoned_times[version]
        reader = TemplateReader(template.forms, template.partials)
        if not reader.formats_times():
            return self._zoned_times.setdefault(version, ())
        async with self._reading:
            if version not in self._zoned_times:
                self._zoned_times[version] = await asyncio.to_thread(reader.zoned_times)
            return self._zoned_times[version]

    async def _fetch_template(
        self, template_id: str, version: int | None, *, fresh: bool
    ) -> CompiledTemplate | None:
        if version is None:
            return await self._templates.newest(template_id, fresh=fresh)
        return await self._templates.version(template_id, version)


def _unknown_template_error(template_id: str) -> Unprocessable:
    return invalid_field("$.template_id", f"There is no template {template_id!r}", code="unknown_template")


def _templates_unavailable_error(error: Exception) -> Unavailable:
    message = f"Cannot look up the template, because the template service is not responding: {error}"
    return Unavailable(message, code="templates_unavailable", retry_after=2)


def _check_channels(template: CompiledTemplate, channels: Mapping[Channel, str]) -> None:
    if template.archived:
        message = f"The template {template.id} is archived. Restore it, or use another template"
        raise invalid_field("$.template_id", message, code="archived_template")
    for channel, field in channels.items():
        if channel not in template.variables:
            message = f"Version {template.version} of {template.id} has no {channel} form"
            raise invalid_field(field, message, code="template_lacks_channel")


def _check_variables(
    template: CompiledTemplate, variables: dict[str, Any], channels: Mapping[Channel, str]
) -> None:
    missing = list_missing(template, variables, channels)
    if missing:
        raise Unprocessable(
            f"Version {template.version} of {template.id} needs values for: {', '.join(missing)}"
            + advice_for_missing(missing),
            code="missing_variable",
            errors=[
                FieldFault(field=f"$.variables.{name}", message="This value is missing") for name in missing
            ],
        )
    faults = check_variables(template.schema, variables) if template.schema is not None else []
    if faults:
        raise Unprocessable(
            f"The variables do not match the schema of {template.id}, version {template.version}: "
            + "; ".join(f"{fault.path}: {fault.message}" for fault in faults),
            code="invalid_variables",
            errors=[FieldFault(field=fault.path, message=fault.message) for fault in faults],
        )


def _find_lifetime(template: CompiledTemplate, variables: dict[str, Any]) -> float | UnsetType:
    if template.expires_after is UNSET:
        return UNSET
    try:
        return template.expires_after.lifetime(variables)
    except UnusableExpiry as error:
        message = f"This value is the expiry of the template {template.id}. It {error}"
        field = f"$.variables.{template.expires_after.variable}"
        raise invalid_field(field, message, code="invalid_variables") from error


def _find_secret_paths(template: CompiledTemplate, variables: dict[str, Any]) -> list[list[str]]:
    """The paths of the secret values.

    Raises:
        Unprocessable: one of them is the placeholder that Tidings shows instead of a secret.
    """
    found = secret_paths(template.schema, variables)
    dots = [json_path(["variables", *path]) for path in found if value_at(variables, path) == HIDDEN]
    if dots:
        message = "These dots replace a secret value that is not shown. Send the value itself"
        raise invalid_fields([FieldFault(field=path, message=message) for path in dots])
    return found
