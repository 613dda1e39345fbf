"""Looks up DNS records of our own domains."""

import asyncio
from ipaddress import ip_address
from urllib.parse import urlsplit

lazy import dns.asyncresolver
lazy from dns.resolver import Answer

from tidings.kit.production import is_reserved
from tidings.kit.settings import CannotStart

ANSWER_SECONDS = 4.0
"""The time limit for all queries of one check, and so for each query."""
AT_ONCE = 50
"""Small resolvers drop queries beyond a limit. That of dnsmasq is 150 by default."""


class DnsUnresponsive(Exception):
    """No resolver responded, so the records are unknown."""


class DnsRecords:
    """Uses the system's resolver, or the one at `server`, an address with or without a port.

    Raises:
        SettingsError: `server` is not a valid address.
    """

    def __init__(self, server: str | None) -> None:
        self._nameserver = None if server is None else _parse_nameserver(server)
        self._semaphore = asyncio.Semaphore(AT_ONCE)

    async def texts(self, name: str) -> list[str]:
        """The TXT records of a name, each as one text; empty if the name does not exist.

        Raises:
            DnsUnresponsive: no response.
        """
        answer = await self._query_records(name, "TXT")
        return [b"".join(one.strings).decode(errors="replace") for one in answer or ()]

    async def mail_servers(self, name: str) -> list[str]:
        """The hosts that accept mail for a name. An empty host means that none does (RFC 7505).

        Raises:
            DnsUnresponsive: no response.
        """
        answer = await self._query_records(name, "MX")
        return [one.exchange.to_text(omit_final_dot=True).strip(".") for one in answer or ()]

    async def _query_records(self, name: str, kind: str) -> Answer | None:
        if is_reserved(name):  # it cannot be registered, so there is no need to ask resolvers
            return None
        try:
            async with self._semaphore:
                # Create one each time, because the system's resolvers may have changed.
                resolver = dns.asyncresolver.Resolver(configure=self._nameserver is None)
                resolver.lifetime = ANSWER_SECONDS
                if self._nameserver is not None:
                    host, resolver.port = self._nameserver
                    resolver.nameservers = [host]
                return await resolver.resolve(dns.name.from_text(name), kind, search=False)
        except dns.resolver.NXDOMAIN, dns.resolver.NoAnswer:
            return None
        except (dns.exception.DNSException, OSError) as error:
            raise DnsUnresponsive(f"The DNS is not responding for {name} ({type(error).__name__})") from error


def _parse_nameserver(server: str) -> tuple[str, int]:
    try:
        parts = urlsplit(f"//{server}")
        return str(ip_address(parts.hostname or "")), parts.port or 53
    except ValueError as error:
        raise CannotStart(
            "email",
            f"TIDINGS_EMAIL_DNS_SERVER is not an IP address ({error}), "
            "for example 10.0.0.2 or 127.0.0.1:5353",
        ) from error
