"""Loads the chat providers of other packages, with their settings from the providers file."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import msgspec

from tidings.chat.providers.plugins import ChatPlugin, ChatPluginFields, configure_chat_plugin
from tidings.contracts.codes import Channel
from tidings.delivery.providers.plugins.config import load_config
from tidings.delivery.providers_file import ProviderConfig, name_providers, providers_in_order, read_providers
from tidings.kit.diagnosis.check_runner import DiagnosticCheck, known_finding
from tidings.kit.diagnosis.findings import Area, Subject
from tidings.kit.plugins import UnusablePlugin, installed_plugins
from tidings.kit.settings import SettingsError


@dataclass(frozen=True, slots=True)
class InstalledPlugins:
    """The plug-ins for chat, by kind. `unusable` says why each of the others cannot send."""

    usable: Mapping[str, ChatPlugin]
    unusable: Mapping[str, str]

    def checks(self) -> list[DiagnosticCheck]:
        """A finding for each unusable plug-in."""
        remedy = (
            "Correct this or uninstall the package, and restart the chat service. Then replay the dead "
            "letters of its destinations"
        )
        return [
            known_finding(Subject(Area.PROVIDERS, kind).warning(cause, remedy))
            for kind, cause in self.unusable.items()
        ]


class _TableWithKind(msgspec.Struct):
    """Stands for our own kinds, which have no tables. Only a table without a valid `kind` is read as this."""

    kind: str


def load_plugins(providers_file: str | None) -> InstalledPlugins:
    """Import all plug-ins for chat. One that the file does not name gets its default settings.

    Raises:
        SettingsError: the file is malformed, or names a plug-in that is not usable.
    """
    configs = _read_configs(Path(providers_file)) if providers_file else {}
    usable = {kind: configure_chat_plugin(config) for kind, config in configs.items()}
    unusable = {}
    for kind in sorted({entry.name.lower() for entry in installed_plugins(Channel.CHAT)} - usable.keys()):
        try:
            usable[kind] = configure_chat_plugin(_build_default_config(kind))
        except (UnusablePlugin, SettingsError) as error:
            unusable[kind] = str(error)
    return InstalledPlugins(usable, unusable)


def _read_configs(path: Path) -> dict[str, ProviderConfig]:
    """The tables by their kind, because a destination names the kind."""
    file = read_providers(path, _TableWithKind, plugins=_load_config_type)
    malformed = f"{name_providers(path)} is malformed"
    if file != providers_in_order(file.configs):
        raise SettingsError(f"{malformed}: remove `[lanes]`, because each destination names its provider")
    configs: dict[str, ProviderConfig] = {}
    for config in file.configs.values():
        kind = str(config.__struct_config__.tag)
        if kind in configs:
            raise SettingsError(f"{malformed}: two tables have the kind `{kind}`. Remove one")
        configs[kind] = config
    return configs


def _load_config_type(kind: str) -> type[ProviderConfig]:
    found = load_config(Channel.CHAT, ChatPluginFields, kind)
    if found is None:
        raise ValueError(
            f"only plug-ins such as `acme.chat` have a table, so remove that of the kind `{kind}`"
        )
    return found


def _build_default_config(kind: str) -> ProviderConfig:
    config_type = _load_config_type(kind)
    if required := [f"`{field.name}`" for field in msgspec.structs.fields(config_type) if field.required]:
        raise SettingsError(
            f"The provider `{kind}` of the package {config_type.plugin_package} needs {', '.join(required)}. "
            f'Add a table with kind = "{kind}" to TIDINGS_CHAT_PROVIDERS or chat_providers.toml'
        )
    try:
        return config_type()
    except Exception as error:  # noqa: BLE001 - the code of another package
        raise SettingsError(
            f"A default setting of the provider `{kind}` of the package {config_type.plugin_package} failed "
            f"with {type(error).__name__}"
        ) from None
