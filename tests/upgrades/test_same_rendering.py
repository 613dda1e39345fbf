"""Generated requests that the previous release has sent are still accepted, and have the same text."""

import json
import os
import subprocess
import sys
from random import Random, getrandbits

import msgspec
import pytest

from support.generated_templates import generate_source, generate_values
from tidings.contracts.codes import Channel
from tidings.contracts.email import RenderedEmail
from tidings.contracts.templates import CompiledTemplate, TemplateContent
from tidings.rendering import Renderer
from tidings.rendering.trials import Trial, list_missing, run_trials
from tidings.templates.compiling.content import compile_content
from upgrades.conftest import PREVIOUS, extract_release

PROVIDED = {"person": {"name": "Grace Hopper"}, "sender": {"name": "Shop"}}
# The reader is in the zone of the values. In other zones, days and hours have changed on purpose.
LINKS = {"unsubscribe_url": "https://example.com/unsubscribe", "recipient_time_zone": "Europe/Lisbon"}

# For each case, the compiled template, and the email of each request; null if it was refused or failed.
SEND_AS_BEFORE = """
import json, sys, msgspec
from tidings.contracts.codes import Channel
from tidings.contracts.email import RenderedEmail
from tidings.contracts.templates import TemplateContent
from tidings.rendering import Renderer, RenderError, TemplateReader
from tidings.templates.compiling.content import compile_content

def send(renderer, template, values):
    unfit = TemplateReader(template.forms).unfit_for_null()[Channel.EMAIL]
    if any(name in values and values[name] is None for name in unfit):
        return None
    try:
        return renderer.render(RenderedEmail, template, provided | values, (), links)
    except RenderError:
        return None

cases, provided, links = json.load(sys.stdin)
results = []
for content, requests in cases:
    content = msgspec.convert(content, TemplateContent)
    template, renderer = compile_content(content, {}).template("order", 1, content), Renderer()
    results.append((template, [send(renderer, template, values) for values in requests]))
sys.stdout.buffer.write(msgspec.json.encode(results))
"""


def generate_case(random):
    email = {"subject": "Order", random.choice(["text", "html"]): generate_source(random)}
    requests = [generate_values(random, mistakes=number % 4) for number in range(12)]
    return {"category": "general", "content": {"en": {"email": email}}}, requests


def send(template, values):
    """The email, or the reasons why the gateway refuses the request."""
    (faults,) = run_trials(template, [Trial(Channel.EMAIL, values)], seconds=1)
    refusals = list_missing(template, values, [Channel.EMAIL]) or [fault.message for fault in faults]
    return refusals or Renderer().render(RenderedEmail, template, PROVIDED | values, (), LINKS)


@pytest.mark.expensive
@pytest.mark.parametrize("templates", [60, pytest.param(1_000, marks=pytest.mark.long)])
def test_requests_are_sent_as_before(tmp_path_factory, templates):
    """That holds for the stored version and after publishing it again, except for the changelog's breaks."""
    random = Random(getrandbits(32))  # noqa: S311 - test data
    cases = [generate_case(random) for _ in range(templates)]
    earlier = subprocess.run(
        [sys.executable, "-c", SEND_AS_BEFORE],
        input=json.dumps([cases, PROVIDED, LINKS]).encode(),
        env=os.environ | {"PYTHONPATH": str(extract_release(tmp_path_factory, PREVIOUS) / "src")},
        stdout=subprocess.PIPE,
        check=True,
    )
    results = msgspec.json.decode(
        earlier.stdout, type=list[tuple[CompiledTemplate, list[RenderedEmail | None]]]
    )
    compared = 0
    for (written, requests), (stored, emails) in zip(cases, results, strict=True):
        content = msgspec.convert(written, TemplateContent)
        published = compile_content(content, {}).template("order", 2, content)
        for values, email in zip(requests, emails, strict=True):
            for template in (stored, published) if email else ():
                sent = send(template, values)
                is_corrected = "|urlencode" in str(written) and "undefined" in str(sent)
                # A list in a loop is required, even behind a test of one of its items.
                is_corrected |= template is published and sent == ["items"] and "items[0]" in str(written)
                if "is an object" in str(sent):  # a new request is refused, but a waiting one goes out
                    assert "{" in (email.html or email.text)
                    sent = Renderer().render(RenderedEmail, template, PROVIDED | values, (), LINKS)
                assert sent == email or is_corrected, f"{written} with {values}"
                compared += sent == email
    assert compared > 10 * templates
