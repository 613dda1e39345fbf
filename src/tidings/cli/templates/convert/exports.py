"""Reads templates from the APIs and tools of SendGrid and Postmark, or from plain files."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import msgspec

from tidings.cli.errors import CannotContinue
from tidings.kit.formats.text_files import decode_text
from tidings.rendering.handlebars.translation import Dialect, id_of

_ENDINGS = {
    ".html": "html",
    ".htm": "html",
    ".hbs": "html",
    ".handlebars": "html",
    ".mustache": "html",
    ".mjml": "mjml",
    ".txt": "text",
}


class ExportedText(msgspec.Struct, frozen=True):
    """The text of an exported template, and its file."""

    text: str
    path: Path


class Export(msgspec.Struct, frozen=True, kw_only=True):
    """An exported template, layout or partial. `layout` is the id of the surrounding layout.

    `is_legacy`: it is one of SendGrid's older templates, whose placeholders each request defines.
    """

    id: str
    forms: dict[str, ExportedText]
    subject: ExportedText | None = None
    dialect: Dialect | None = None
    sample: dict[str, Any] = {}
    layout: str | None = None
    is_partial: bool = False
    is_legacy: bool = False

    @property
    def path(self) -> Path:
        """The file that messages about the whole template name."""
        return next(iter(self.forms.values())).path


def read_exports(paths: Sequence[Path], *, partials: bool = False) -> list[Export]:
    """Read the templates in files and folders, layouts first. With `partials`, plain files are partials.

    Raises:
        CannotContinue: a file cannot be read, or has an unknown format.
    """
    loose: dict[tuple[Path, str], dict[str, ExportedText]] = {}
    found = list[Export]()
    for path in paths:
        if path.is_dir():
            found += _read_postmark_folder(path)
        elif path.suffix.lower() == ".json":
            found += _read_api_response(path)
        else:
            field = _ENDINGS.get(path.suffix.lower())
            if field is None:
                raise CannotContinue(f"{path} has an unknown type. Use {', '.join(_ENDINGS)} or .json.")
            stem = path.name.split(".")[0]
            loose.setdefault((path.parent, stem), {})[field] = ExportedText(text=_read_text(path), path=path)
    found += [Export(id=id_of(stem), forms=forms, is_partial=partials) for (_, stem), forms in loose.items()]
    return sorted(found, key=lambda export: not export.is_partial)


def _read_postmark_folder(folder: Path) -> Iterator[Export]:
    """Read the files of `postmark templates pull`: https://github.com/ActiveCampaign/postmark-cli."""
    described = sorted(folder.rglob("meta.json"))
    if not described:
        raise CannotContinue(
            f"{folder} has no meta.json from `postmark templates pull`. Name single files instead."
        )
    for path in described:
        files = {"html": path.with_name("content.html"), "text": path.with_name("content.txt")}
        forms = {form: ExportedText(_read_text(file), file) for form, file in files.items() if file.exists()}
        yield _of_postmark(path, _read_json(path), forms)


def _read_api_response(path: Path) -> Iterator[Export]:
    """Read a response of `GET /v3/templates/{id}` (SendGrid) or `GET /templates/{id}` (Postmark)."""
    response = _read_json(path)
    if "HtmlBody" in response or "TextBody" in response:
        forms = _build_forms(path, html=response.get("HtmlBody"), text=response.get("TextBody"))
        yield _of_postmark(path, response, forms)
        return
    versions = response.get("versions", [response])
    active: Any = next((each for each in versions if each.get("active")), versions[0] if versions else {})
    if "html_content" not in active:
        raise CannotContinue(f"{path} contains no template: it has neither html_content nor HtmlBody.")
    yield Export(
        id=id_of(response.get("name") or path.stem),
        forms=_build_forms(path, html=active.get("html_content"), text=active.get("plain_content")),
        subject=ExportedText(text=active["subject"], path=path) if active.get("subject") else None,
        dialect="sendgrid",
        sample=_parse_sample(active.get("test_data")),
        is_legacy=response.get("generation") == "legacy",
    )


def _build_forms(path: Path, **texts: str | None) -> dict[str, ExportedText]:
    return {form: ExportedText(text=text, path=path) for form, text in texts.items() if text}


def _of_postmark(path: Path, about: dict[str, Any], forms: dict[str, ExportedText]) -> Export:
    layout = about.get("LayoutTemplate")
    return Export(
        id=id_of(about.get("Alias") or about.get("Name") or path.parent.name),
        forms=forms,
        subject=ExportedText(text=about["Subject"], path=path) if about.get("Subject") else None,
        dialect="postmark",
        sample=_parse_sample(about.get("TestRenderModel")),
        layout=id_of(layout) if layout else None,
        is_partial=about.get("TemplateType") == "Layout",
    )


def _parse_sample(given: object) -> dict[str, Any]:
    try:
        values = msgspec.json.decode(given) if isinstance(given, str) else given
    except msgspec.DecodeError:
        return {}
    return values if isinstance(values, dict) else {}


def _read_json(path: Path) -> dict[str, Any]:
    try:
        return msgspec.json.decode(_read_text(path), type=dict[str, Any])
    except msgspec.DecodeError as error:
        raise CannotContinue(f"{path} is not a JSON object: {error}.") from error


def _read_text(path: Path) -> str:
    try:
        return decode_text(path.read_bytes())
    except UnicodeDecodeError as error:
        raise CannotContinue(f"{path} is not UTF-8 (byte {error.start}).") from error
    except OSError as error:
        raise CannotContinue(f"{path} cannot be read: {error.strerror}.") from error
