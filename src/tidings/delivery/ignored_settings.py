"""Finds the settings of a single provider that a providers file has replaced."""

from collections.abc import Mapping

from msgspec import structs

from tidings.delivery.providers_file import Providers


def ignored_settings_concern(providers: Providers, settings: Mapping[str, str | None]) -> dict[str, str]:
    """A concern that names the `settings`, by variable, whose values no provider of the file uses."""
    used = [value for config in providers.configs.values() for value in structs.astuple(config)]
    ignored = [name for name, value in settings.items() if value is not None and value not in used]
    if not ignored:
        return {}
    return {
        "ignored_settings": f"the providers file replaces {', '.join(ignored)}. "
        "Add that provider to the file, or remove these settings"
    }
