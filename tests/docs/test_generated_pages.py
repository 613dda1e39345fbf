"""The pages of the API and of the commands, and the READMEs of the clients, are current."""

import pytest

from docs.api_pages import FOLDER, api_pages
from docs.client_readmes import READMES, client_readmes
from docs.commands_page import PAGE, commands_page
from docs.markdown import anchors, links


def test_pages_are_current():
    """Each page is the same as the one that `make reference` writes, and no other is left."""
    pages = api_pages() | client_readmes() | {PAGE: commands_page()}
    assert [page.name for page, text in pages.items() if page.read_text("utf-8") != text] == [], (
        "make reference"
    )
    assert set(FOLDER.iterdir()) <= pages.keys()


@pytest.mark.parametrize("readme", READMES.values(), ids=READMES)
def test_client_explains_itself(readme):
    """Its README leads to no file that the package lacks, and names what a first email needs."""
    assert set(links(readme)) <= {f"#{one}" for one in anchors(readme)}
    text = readme.read_text("utf-8")
    needed = (
        "TIDINGS_API_KEY",
        "TIDINGS_EMAIL_SENDER",
        "confidential",
        "security",
        "attachments",
        "fake.sent",
    )
    assert [one for one in needed if one not in text] == []
