"""The steps of docs/moving-in.md, on files in the form of each product's exports."""

import asyncio
import csv
import io
import shlex
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from uuid import uuid4

import pytest

from docs.markdown import ROOT
from support.commands import run_command
from support.polling import eventually
from support.stack import Stack

pytestmark = pytest.mark.journey

EXPORTS = Path(__file__).with_name("exports")
GETS = {
    "stays": {"newsletter", "marketing", "general", "security"},
    "left-list": {"general", "security"},
    "never-agreed": {"general", "security"},
    "left-all": {"security"},
    "complained": {"security"},
    "bounced": {"security"},
    "blocked": set(),
}
"""The categories that reach each person after the move."""
LEFT_ONLY_THE_LIST = {"SendGrid": ["left-list"], "listmonk": ["left-list", "never-agreed"]}
"""The people who still get other marketing, because these products store consent for each list."""
PEOPLE = {
    "SendGrid": ["stays", "left-list", "left-all", "complained", "bounced"],
    "Postmark": ["stays", "left-list", "complained", "bounced", "blocked"],
    "Mailchimp": ["stays", "left-list", "never-agreed", "bounced"],
    "listmonk": ["stays", "left-list", "never-agreed", "left-all", "complained", "bounced"],
}


def as_exported(_name: str, text: str) -> bytes:
    return text.encode()


def as_saved_on_windows(name: str, text: str) -> bytes:
    """With a byte order mark and CRLF. A table has semicolons, and an empty row at its end."""
    if name.endswith(".csv"):
        rows = list(csv.reader(io.StringIO(text)))
        table = io.StringIO()
        csv.writer(table, delimiter=";", lineterminator="\n").writerows([*rows, [""] * len(rows[0])])
        text = table.getvalue()
    return text.replace("\n", "\r\n").encode("utf-8-sig")


def as_edited(name: str, text: str) -> bytes:
    """A table has a title and reversed columns. Its addresses are in upper case, between spaces."""
    if not name.endswith(".csv"):
        return text.encode()
    rows = [
        [f" {cell.upper()} " if "@" in cell else cell for cell in reversed(row)]
        for row in csv.reader(io.StringIO(text))
    ]
    table = io.StringIO()
    csv.writer(table).writerows([["Our readers"], [], *rows])
    return table.getvalue().encode()


@dataclass
class Move:
    """One team's move. `tag` is in its domain, and in the ids of its list and templates."""

    stack: Stack
    section: str
    folder: Path
    tag: str

    @classmethod
    def prepare(
        cls, stack: Stack, product: str, folder: Path, save: Callable[[str, str], bytes] = as_exported
    ):
        tag = f"m{uuid4().hex[:8]}"
        source = EXPORTS / product.lower()
        for file in filter(Path.is_file, source.rglob("*")):
            copy = folder / file.relative_to(source)
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(save(file.name, file.read_text("utf-8").replace("readers.", f"{tag}.")))
        return cls(stack, product, folder, tag)

    def address(self, person: str) -> str:
        return f"{person}@{self.tag}.example"

    def steps(self, command: str) -> list[list[str]]:
        """The arguments of the commands in the manual's section, with the paths of the product's files."""
        page = (ROOT / "docs" / "moving-in.md").read_text("utf-8")
        section = page.partition(f"\n## {self.section}\n")[2].partition("\n## ")[0]
        lines = [line for line in section.splitlines() if line.startswith(f"tidings {command} ")]
        return [
            [
                str(self.folder / word) if (self.folder / word).exists() else word
                for word in shlex.split(
                    line.replace("--audience newsletter", f"--audience {self.tag}").replace(
                        " trips", f" {self.tag}"
                    ),
                    True,
                )[1:]
            ]
            for line in lines
        ]

    async def run(self, *words: str, exit_code: int = 0) -> str:
        env = {"TIDINGS_URL": self.stack.gateway, "TIDINGS_API_KEY": self.stack.ready["api_key"]}
        code, shown = await run_command(*words, env=env)
        assert code == exit_code, shown
        return shown

    async def create_list(self) -> None:
        page = (ROOT / "docs" / "moving-in.md").read_text("utf-8")
        (first_step,) = (one for one in page.splitlines() if one.startswith("tidings audiences put "))
        await self.run(*shlex.split(first_step)[1:])

    async def import_files(self, *, backwards: bool = False) -> None:
        await self.create_list()
        for step in self.steps("users import")[:: -1 if backwards else 1]:
            await self.run(*step)

    async def publish_templates(self) -> None:
        """Convert and push the templates. Their ids end with the tag."""
        folder = self.folder / "converted"
        for step in self.steps("templates convert"):
            await self.run(*step, "--folder", str(folder))
        for template in list(folder.iterdir()):
            template.rename(f"{template}-{self.tag}")
        await self.run("templates", "push", "--folder", str(folder))

    async def arrives(self, person: str, **fields: object) -> bool:
        sent = await self.stack.accept(user_id=None, to=self.address(person), **fields)
        status = (await self.stack.wait_settled(sent))["status"]
        assert status in {"sent", "delivered", "suppressed"}
        return status != "suppressed"

    async def categories_that_reach(self, person: str) -> set[str]:
        own = {"template_id": None, "variables": {}, "content": {"email": {"subject": "Hi", "text": "Hi"}}}
        # A delivered security email ends a bounce's entry, so it comes last.
        tried = ("newsletter", "marketing", "general", "security")
        return {one for one in tried if await self.arrives(person, category=one, **own)}


@pytest.mark.parametrize("product", PEOPLE)
@pytest.mark.parametrize(
    ("save", "backwards"),
    [(as_exported, False), (as_exported, True), (as_saved_on_windows, False), (as_edited, True)],
)
async def test_consent_survives_the_move(stack, tmp_path, product, save, backwards):
    """In any order of files, no one who left gets the newsletter, but those who unsubscribed get resets."""
    move = Move.prepare(stack, product, tmp_path, save)
    await move.import_files(backwards=backwards)
    people = PEOPLE[product]
    reached = await asyncio.gather(*map(move.categories_that_reach, people))
    expected = GETS | {one: GETS[one] | {"marketing"} for one in LEFT_ONLY_THE_LIST.get(product, ())}
    assert dict(zip(people, reached, strict=True)) == {person: expected[person] for person in people}


@pytest.mark.parametrize("product", PEOPLE)
@pytest.mark.parametrize("save", [as_exported, as_saved_on_windows])
async def test_converted_newsletter_greets_by_name(stack, tmp_path, product, save):
    """The newsletter has the imported first name, and does not reach a person who left its list."""
    move = Move.prepare(stack, product, tmp_path, save)
    await move.import_files()
    await move.publish_templates()
    newsletter = f"newsletter-{move.tag}"
    await move.run("broadcasts", "start", "--audience", move.tag, "--template", newsletter, "--yes")
    await eventually(lambda: stack.inbox(move.address("stays")))
    (email,) = await stack.inbox(move.address("stays"))
    assert email["text"].startswith("Hi Zoë,")
    assert "/unsubscribe/" in email["text"]
    assert not await move.arrives("left-list", template_id=newsletter, variables={})


@pytest.mark.parametrize(
    ("product", "person", "variable"),
    [("SendGrid", "left-all", "reset_url"), ("Postmark", "left-list", "action_url")],
)
async def test_converted_reset_reaches_people_who_unsubscribed(stack, tmp_path, product, person, variable):
    """The reset arrives with its link, which colleagues cannot read."""
    move = Move.prepare(stack, product, tmp_path)
    await move.import_files()
    await move.publish_templates()
    link = f"https://example.com/reset/{uuid4().hex}"
    sent = await stack.accept(
        user_id=None,
        to=move.address(person),
        template_id=f"reset-password-{move.tag}",
        variables={variable: link},
    )
    assert link not in str(await stack.wait_settled(sent))
    (email,) = await stack.inbox(move.address(person))
    assert link in email["text"]


@pytest.mark.parametrize("product", ["SendGrid", "Postmark"])
async def test_unsubscribe_waits_for_its_user(stack, tmp_path, product):
    """A person who is only in a file of unsubscribes gets no marketing when they are stored later."""
    move = Move.prepare(stack, product, tmp_path)
    await move.import_files()
    assert await move.categories_that_reach("no-contact") - {"general"} == {"security"}


async def test_newsletter_without_a_link_skips_people_who_left(stack, tmp_path):
    """A campaign whose link to unsubscribe was in its layout still gets the category of the unsubscribes."""
    move = Move.prepare(stack, "listmonk", tmp_path)
    (tmp_path / "newsletter.html").write_text("<p>Spring is here.</p>")
    await move.import_files()
    await move.publish_templates()
    assert not await move.arrives("left-list", template_id=f"newsletter-{move.tag}", variables={})


async def test_one_of_several_lists(stack, tmp_path):
    """The list rejects a broadcast in another category, and its own newsletter skips the people who left."""
    move = Move.prepare(stack, "listmonk", tmp_path)
    await move.publish_templates()
    move.section = "Several lists"
    await move.import_files()
    start = ("broadcasts", "start", "--audience", move.tag, "--template", f"newsletter-{move.tag}", "--yes")
    assert "category" in await move.run(*start, exit_code=1)
    assert not await stack.inbox(move.address("stays"))

    (tmp_path / "converted").rename(tmp_path / "as-newsletter")
    await move.publish_templates()
    await move.run(*start)
    await eventually(lambda: stack.inbox(move.address("stays")))
    assert not await move.arrives("left-list", template_id=f"newsletter-{move.tag}", variables={})


@pytest.mark.parametrize("backwards", [False, True])
async def test_people_who_left_mailchimp_keep_their_names(stack, tmp_path, backwards):
    """People who are only in the files of those who left are stored with their names."""
    move = Move.prepare(stack, "Mailchimp", tmp_path)
    await move.import_files(backwards=backwards)
    for person, name in {"left-list": "Lea", "never-agreed": "Nina"}.items():
        found = await stack.http.get(f"{stack.gateway}/v1/users", params={"email": move.address(person)})
        assert found.json()["users"][0]["attributes"]["first_name"] == name


async def test_dry_run_with_mailchimp_footer(stack, tmp_path):
    """The manual's dry run has a value for each tag that Mailchimp fills in itself."""
    move = Move.prepare(stack, "Mailchimp", tmp_path)
    (tmp_path / "newsletter.html").write_text(
        '<a href="*|ARCHIVE|*">View</a> *|CURRENT_YEAR|* *|LIST:COMPANY|* *|IFNOT:ARCHIVE_PAGE|* '
        '*|LIST:DESCRIPTION|* *|HTML:LIST_ADDRESS_HTML|* *|END:IF|* <a href="*|UNSUB|*">Unsubscribe</a> '
        "*|IF:REWARDS|* *|HTML:REWARDS|* *|END:IF|*"
    )
    await move.import_files()
    await move.publish_templates()
    page = (ROOT / "docs" / "moving-in.md").read_text("utf-8").replace("\\\n", "")
    (line,) = (one for one in page.splitlines() if "--var archive=" in one)
    line = line.replace("--audience newsletter", f"--audience {move.tag}")
    await move.run(
        *shlex.split(line.replace("--template newsletter", f"--template newsletter-{move.tag}"))[1:]
    )


@pytest.mark.parametrize("confirmed", [True, False])
async def test_outdated_sendgrid_contact(stack, tmp_path, confirmed):
    """A contact's `EXTERNAL_ID` does not replace the address of that account."""
    move = Move.prepare(stack, "SendGrid", tmp_path)
    account = {"external_id": move.tag, "email": move.address("new"), "confirmed": confirmed}
    (await stack.http.post(f"{stack.gateway}/v1/users/identify", json=account)).raise_for_status()
    (tmp_path / "contacts.csv").write_text(f"EMAIL,EXTERNAL_ID\n{move.address('old')},{move.tag}\n")
    await move.create_list()
    await move.run(*move.steps("users import")[0])
    found = await stack.http.get(f"{stack.gateway}/v1/users/{move.tag}")
    assert found.json()["email"] == move.address("new")
