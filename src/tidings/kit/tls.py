"""Decides how the certificate of a server is verified, for every connection that Tidings opens.

The chain, the dates and the host name must be right. But Python also demands the extensions that RFC 5280
prescribes, unlike `openssl`, `psql` and `redis-cli`. Many private CAs lack them, such as those of managed
Redis services, and any that `openssl req -x509` creates. The system's CAs get the same rule, because
operators add their own to those.
"""

import ssl
from functools import cache
from typing import Final

SKIPPED_CHECKS: Final = ssl.VERIFY_X509_STRICT


def verify_like_openssl(context: ssl.SSLContext) -> None:
    """Apply the rule to a context that a library has created."""
    context.verify_flags &= ~SKIPPED_CHECKS


def create_client_context(*, ca_file: str | None = None, protocol: str | None = None) -> ssl.SSLContext:
    """A context that trusts the CAs in `ca_file`, or otherwise the system's. It offers `protocol` by ALPN.

    Loading the system's CAs blocks for up to 30 ms. `SSL_CERT_FILE` and `SSL_CERT_DIR` can name them.

    Raises:
        OSError: the file cannot be read, or contains no certificates.
    """
    context = ssl.create_default_context(cafile=ca_file)
    verify_like_openssl(context)
    if protocol:
        context.set_alpn_protocols([protocol])
    return context


def https_context() -> ssl.SSLContext:
    """The context for the option `ssl` of aiohttp. All sessions of a process share it."""
    return _load_https_context(ssl.get_default_verify_paths())


@cache
def _load_https_context(_paths: ssl.DefaultVerifyPaths) -> ssl.SSLContext:
    return create_client_context(protocol="http/1.1")
