"""Public IP addresses, according to the IANA registries of special-purpose addresses.

The module `ipaddress` is not used: its `is_global` includes multicast, and its result for embedded IPv4
addresses depends on the release of Python.
"""

from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address
from typing import Final

# https://www.iana.org/assignments/iana-ipv4-special-registry
_SPECIAL_V4: Final = tuple(
    map(
        IPv4Network,
        (
            "0.0.0.0/8",  # this network
            "10.0.0.0/8",  # private
            "100.64.0.0/10",  # shared by carriers; also one cloud's metadata service
            "127.0.0.0/8",  # loopback
            # not in the registry: the host of one cloud, which only its virtual machines can reach
            "168.63.129.16/32",
            "169.254.0.0/16",  # link-local, with most clouds' metadata services
            "172.16.0.0/12",  # private
            "192.0.0.0/24",  # protocol assignments
            "192.0.2.0/24",  # documentation
            "192.88.99.0/24",  # the old 6to4 relays
            "192.168.0.0/16",  # private
            "198.18.0.0/15",  # benchmarks
            "198.51.100.0/24",  # documentation
            "203.0.113.0/24",  # documentation
            "224.0.0.0/4",  # multicast
            "240.0.0.0/4",  # reserved, and broadcast
        ),
    )
)
_GLOBAL_UNICAST_V6: Final = IPv6Network("2000::/3")
# https://www.iana.org/assignments/iana-ipv6-special-registry, as far as it is inside 2000::/3
_SPECIAL_V6: Final = tuple(
    map(
        IPv6Network,
        (
            # protocol assignments, including Teredo, whose addresses contain an obscured IPv4 address
            "2001::/23",
            "2001:db8::/32",  # documentation
            "3fff::/20",  # documentation
        ),
    )
)
_NAT64: Final = IPv6Network("64:ff9b::/96")


def is_public(address: str) -> bool:
    """Whether this is a global unicast address. If it contains an IPv4 address, that one decides.

    Only the usual notation is accepted, not hexadecimal or octal numbers, or fewer than four numbers.
    """
    try:
        return _is_public(ip_address(address))
    except ValueError:
        return False


def _is_public(address: IPv4Address | IPv6Address) -> bool:
    if isinstance(address, IPv4Address):
        return not any(address in network for network in _SPECIAL_V4)
    embedded = _embedded_ipv4(address)
    if embedded is not None:
        return _is_public(embedded)
    return address in _GLOBAL_UNICAST_V6 and not any(address in network for network in _SPECIAL_V6)


def _embedded_ipv4(address: IPv6Address) -> IPv4Address | None:
    if address in _NAT64:
        return IPv4Address(int(address) & 0xFFFFFFFF)
    return address.ipv4_mapped or address.sixtofour
