"""Reads the headers in which a caller lists what it accepts (RFC 9110, section 12.5)."""

MAX_ACCEPTED = 20
"""Number of values that are read from a header; browsers send fewer than ten."""


def list_accepted(header: str) -> list[str]:
    """The values of `Accept-Language` or `Accept-Encoding` in lower case, best first."""
    weighed = [item.partition(";") for item in header.lower().split(",")[:MAX_ACCEPTED]]
    named = [(name.strip(), _parse_weight(parameter)) for name, _, parameter in weighed if name.strip()]
    return [name for name, weight in sorted(named, key=lambda pair: -pair[1]) if weight > 0]


def _parse_weight(parameter: str) -> float:
    name, _, value = parameter.strip().partition("=")
    try:
        return float(value) if name == "q" else 1.0
    except ValueError:
        return 0.0
