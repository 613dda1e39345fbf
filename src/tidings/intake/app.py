"""Puts the SMTP intake together."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from litestar import Litestar

import tidings
from tidings.client.http import UNLIMITED, open_session
from tidings.intake.certificates import open_certificates
from tidings.intake.diagnosis import CertificateCheck
from tidings.intake.sending import EmailSubmitter
from tidings.intake.server import serve_smtp
from tidings.intake.settings import IntakeSettings
from tidings.kit.concurrency.turns import open_turns
from tidings.kit.diagnosis.check_runner import CheckRunner
from tidings.kit.http.monitoring import read_findings
from tidings.kit.http.process import Service, serving
from tidings.kit.http.service import HttpApi, build_app
from tidings.kit.security.auth import Authenticator, ServiceTokens

API = HttpApi(name="intake", version=tidings.__version__, routes=[read_findings])


@asynccontextmanager
async def open_app(settings: IntakeSettings) -> AsyncIterator[Litestar]:
    """The SMTP servers, and the application with the health of the service.

    Raises:
        SettingsError: the certificate is not usable.
    """
    certificates = open_certificates(settings)
    check = None if certificates is None else CertificateCheck(certificates)
    async with open_session(connections=UNLIMITED) as session, open_turns() as turns:
        sending = EmailSubmitter(session, settings.gateway_url)
        async with serve_smtp(settings, sending, certificates, turns):
            yield build_app(
                API,
                authenticator=Authenticator(ServiceTokens("intake", *settings.service_secrets)),
                checks={},
                provides=[CheckRunner("intake", [check.diagnostic_check] if check else [])],
                optional_checks={"gateway": sending.ping, **({"certificate": check.ping} if check else {})},
            )


SERVICE = Service("intake", IntakeSettings, serving(open_app))
