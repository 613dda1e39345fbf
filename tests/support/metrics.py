"""Reads the metrics of the services that run in this process."""

from prometheus_client import REGISTRY


def sample(name: str, /, **labels: str) -> float:
    """The value with this name and these labels, or 0. Other metrics are not collected."""
    for metric in REGISTRY.restricted_registry([name]).collect():
        for one in metric.samples:
            if one.labels == labels:
                return one.value
    return 0.0
