"""The routes of the template service."""

from dataclasses import replace

from tidings import __version__
from tidings.kit.audit import api as audit
from tidings.kit.diagnosis.api import diagnose
from tidings.kit.http.service import HttpApi
from tidings.templates import compiled
from tidings.templates.catalogue import api as catalogue
from tidings.templates.hashes import api as hashes
from tidings.templates.partials import api as partials
from tidings.templates.previews import api as previews
from tidings.templates.publishing import api as publishing

API_WITHOUT_TRIALS = HttpApi(
    name="templates",
    version=__version__,
    routes=[
        *catalogue.routes,
        *compiled.routes,
        *publishing.routes,
        *previews.routes,
        *partials.routes,
        *hashes.routes,
        *audit.routes,
        diagnose,
    ],
)
"""For installations without an email service, which sends the test emails."""
API = replace(API_WITHOUT_TRIALS, routes=[*API_WITHOUT_TRIALS.routes, *previews.trial_routes])
