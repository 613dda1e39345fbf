"""Decides from the environment whether the spans of a process are recorded, and reports problems.

The variables are OpenTelemetry's:
https://opentelemetry.io/docs/specs/otel/configuration/sdk-environment-variables/
"""

from collections.abc import Mapping
from contextlib import AbstractContextManager, nullcontext

import structlog

PROTOCOL = "http/protobuf"

log = structlog.get_logger(__name__)


def open_tracing(service: str, environ: Mapping[str, str]) -> AbstractContextManager[None]:
    """Record spans for as long as the block runs, if the environment names a destination.

    The variables may be meant for every program on a machine. So problems are only logged, and the service
    starts anyway.
    """
    if not _wants_tracing(environ):
        return nullcontext()
    problem = _find_config_problem(environ)
    if problem is None:
        try:
            from tidings.kit.telemetry.tracing.recorder import open_recorder  # noqa: PLC0415 - an extra, of 20 MB
        except ImportError as error:
            problem = (
                f"{error}. Install your wheel of Tidings with the extra `tracing`: "
                "pip install 'tidings-….whl[tracing]'"
            )
        else:
            return open_recorder(service)
    log.warning("tracing_off", detail=problem)
    return nullcontext()


def _wants_tracing(environ: Mapping[str, str]) -> bool:
    exporter = _read_env_lowercase(environ, "OTEL_TRACES_EXPORTER")
    if exporter == "none" or _read_env_lowercase(environ, "OTEL_SDK_DISABLED") == "true":
        return False
    endpoints = ("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "OTEL_EXPORTER_OTLP_ENDPOINT")
    return any(_read_env_lowercase(environ, name) for name in ("OTEL_TRACES_EXPORTER", *endpoints))


def _find_config_problem(environ: Mapping[str, str]) -> str | None:
    """The reason why spans cannot be recorded as the environment asks, with what to do."""
    exporter = _read_env_lowercase(environ, "OTEL_TRACES_EXPORTER")
    if exporter not in {"", "otlp"}:
        return f"OTEL_TRACES_EXPORTER is {exporter}, and there is otlp alone"
    for name in ("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "OTEL_EXPORTER_OTLP_PROTOCOL"):
        protocol = _read_env_lowercase(environ, name)
        if protocol == PROTOCOL:
            break
        if protocol:
            return (
                f"{name} is {protocol}. Set it to {PROTOCOL}, and the endpoint to the port for it, often 4318"
            )
    return None


def _read_env_lowercase(environ: Mapping[str, str], name: str) -> str:
    return environ.get(name, "").strip().lower()
