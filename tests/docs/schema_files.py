"""Each service's `schema.sql`: what `pg_dump` finds after the migrations, arranged for a reader."""

import asyncio
import re
import subprocess
import textwrap
from collections import defaultdict
from pathlib import Path

import asyncpg
from structlog.testing import capture_logs

from support.servers import PATIENCE, create_database
from tidings.kit.broker.postgres.schema import ensure_schema
from tidings.kit.postgres.migrations import migrate

PACKAGE = Path(__file__).parents[2] / "src" / "tidings"
SERVICES = sorted(folder.parent.name for folder in PACKAGE.glob("*/migrations") if any(folder.glob("*.sql")))
FILES = {service: PACKAGE / service / "schema.sql" for service in SERVICES} | {
    "broker": PACKAGE / "kit" / "broker" / "postgres" / "schema.sql"
}
WIDTH = 110
HEAD = """\
-- The schema `{schema}` of a new installation: tables with their indexes and triggers, then functions.
-- Partitions are left out. This file is only for reading. `make reference` writes it from {source}."""

_ENTRY = re.compile(r"^--\n-- Name: .*?; Type: (.+?); .*\n--\n", re.MULTILINE)
_SESSION = re.compile(
    r"^SET default_\w+ = .*;$|^--\n-- PostgreSQL database dump complete[\s\S]*", re.MULTILINE
)
_TABLE = re.compile(r"\b(?:TABLE|ON COLUMN|ON) ([a-z_]\w*)")
_CONSTRAINT = re.compile(r"ALTER TABLE \w+\s+ADD (CONSTRAINT .*);")
_CLAUSE = re.compile(r" (?=(?:INCLUDE|WHERE|REFERENCING|FOR EACH|WHEN|EXECUTE FUNCTION|REFERENCES) )")
_WORD = re.compile(r"(?:'[^']*'|\S)+")
_SHORTER = {
    r"\b(TABLE|ON) ONLY ": r"\1 ",
    r" USING btree": "",
    r"timestamp with time zone": "timestamptz",
    r"'::text\b(?!\[)": "'",
    r"\n    (?:START WITH 1|INCREMENT BY 1|NO MINVALUE|NO MAXVALUE|CACHE 1)\b": "",
    r" \(\n    SEQUENCE NAME \w+\n\)": "",
}
"""Defaults that `pg_dump` spells out, and their short forms."""


async def schema_files(admin_url: str) -> dict[Path, str]:
    """The text of each file, from a new database on this server."""
    url = await create_database(admin_url)
    with capture_logs():
        for service in SERVICES:
            await migrate(url, schema=service, package=f"tidings.{service}", min_timeout=PATIENCE)
    connection = await asyncpg.connect(url)
    try:
        await ensure_schema(connection)
        programs = await connection.fetchval("select setting from pg_config where name = 'BINDIR'")
    finally:
        await connection.close()
    return {
        file: _arranged(schema, await asyncio.to_thread(_dump, Path(programs), url, schema))
        for schema, file in FILES.items()
    }


def _dump(programs: Path, url: str, schema: str) -> str:
    # A new database has only the default partitions. The gateway adds those of the weeks while it runs.
    options = ["--schema-only", "--no-owner", "--no-privileges", "--exclude-table=*.*_default"]
    command = [programs / "pg_dump", *options, f"--schema={schema}", url]
    return subprocess.check_output(command, encoding="utf-8")


def _arranged(schema: str, dump: str) -> str:
    """The dump by table. Statements that belong to no table, such as sequences, come first."""
    _, *entries = _ENTRY.split(_SESSION.sub("", dump))
    others, tables, functions = [], defaultdict(list), []
    for kind, text in zip(entries[::2], map(str.strip, entries[1::2]), strict=True):
        if kind == "FUNCTION":
            functions.append(_function(schema, text))
        elif kind != "SCHEMA":
            statement = _shortened(schema, text)
            table = _TABLE.search(statement)
            (tables[table[1]] if table else others).append(statement)
    head = HEAD.format(schema=schema, source="migrations/" if schema in SERVICES else "schema.py")
    parts = [head, "\n".join(others), *(_table(*tables[name]) for name in sorted(tables)), *sorted(functions)]
    return "\n\n\n".join(filter(None, parts)) + "\n"


def _shortened(schema: str, text: str) -> str:
    text = re.sub(rf"\b{schema}\.(\w+)", r"\1", text)
    for pattern, short in _SHORTER.items():
        text = re.sub(pattern, short, text)
    return re.sub(r"\n\n+", "\n", text)


def _table(definition: str, *additions: str) -> str:
    """A table with its constraints inside, and its other statements below."""
    constraints = [found[1] for found in map(_CONSTRAINT.fullmatch, additions) if found]
    definition = definition.replace("\n)", "".join(f",\n    {one}" for one in constraints) + "\n)", 1)
    return _wrapped("\n".join([definition, *(one for one in additions if not _CONSTRAINT.fullmatch(one))]))


def _function(schema: str, text: str) -> str:
    """A function. A body in quotes only loses its common indentation."""
    head, *quoted = re.split(r"(?<=\n    AS )(\$\w*\$)", text, maxsplit=1)
    if not quoted:
        return _wrapped(_shortened(schema, head))
    quote, body = quoted
    return _wrapped(_shortened(schema, head)) + quote + textwrap.dedent(body)


def _wrapped(text: str) -> str:
    """Break long lines before their clauses, and then between words, but never inside a string."""
    lines = []
    for line in text.split("\n"):
        if len(line) <= WIDTH:
            lines.append(line)
            continue
        indent = line.removesuffix(line.lstrip())
        is_function = line.lstrip().startswith("RETURN ")  # its clauses are nested
        for number, clause in enumerate([line] if is_function else _CLAUSE.split(line)):
            first, *words = _WORD.findall(clause)
            lines.append(f"{indent}{'    ' if number else ''}{first}")
            for word in words:
                if len(f"{lines[-1]} {word}") <= WIDTH:
                    lines[-1] += f" {word}"
                else:
                    lines.append(f"{indent}        {word}")
    return "\n".join(lines)
