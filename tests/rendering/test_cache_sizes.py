"""The caches of a process do not grow with the size of what it has read."""

import gc
import tracemalloc
from collections.abc import Callable

from tidings.contracts.contents import LocalForms
from tidings.contracts.email import EmailForm
from tidings.rendering.lint.source import TemplateReader
from tidings.rendering.plaintext.conversion import text_from_rendered_html


def bytes_kept_by(work: Callable[[], object]) -> int:
    tracemalloc.start()
    try:
        work()
        gc.collect()
        return tracemalloc.get_traced_memory()[0]
    finally:
        tracemalloc.stop()


def test_long_style_is_not_kept():
    """A long style still applies, but does not stay in memory after its email."""
    html = f'<p style="{"width:10px;" * 9_000}display:none">Hidden</p><p>Shown</p>'

    def convert():
        assert text_from_rendered_html(html) == "Shown\n"

    assert bytes_kept_by(convert) < 500_000


def test_analysis_of_a_huge_source_is_not_kept():
    """The uses of variables in a huge source do not outlive their reader."""
    forms = {"en": LocalForms(email=EmailForm(subject="Hi", text="{{ [" + "a," * 17_000 + "] }}"))}

    def read():
        assert TemplateReader(forms).used_variables() == {"a"}

    assert bytes_kept_by(read) < 1_000_000
