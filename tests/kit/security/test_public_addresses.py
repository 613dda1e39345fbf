"""The distinction between public and other IP addresses."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tidings.kit.security.public_addresses import is_public


@pytest.mark.parametrize(
    "address",
    [
        "1.1.1.1",
        "93.184.216.34",
        "100.63.255.255",
        "100.128.0.0",
        "172.15.255.255",
        "172.32.0.0",
        "223.255.255.255",
        "2606:4700:4700::1111",
        "2001:200::1",
        "::ffff:1.1.1.1",
        "64:ff9b::101:101",
        "2002:101:101::1",
    ],
)
def test_public_addresses(address: str) -> None:
    """Global unicast addresses are public, including those that contain a public IPv4 address."""
    assert is_public(address)


@pytest.mark.parametrize(
    "address",
    [
        "0.0.0.0",
        "0.1.2.3",
        "10.255.255.255",
        "100.64.0.1",
        "100.100.100.200",
        "127.0.0.1",
        "127.255.255.255",
        "168.63.129.16",
        "169.254.169.254",
        "172.16.0.1",
        "172.31.255.255",
        "192.0.0.192",
        "192.0.2.1",
        "192.88.99.1",
        "192.168.1.1",
        "198.19.255.255",
        "198.51.100.1",
        "203.0.113.1",
        "224.0.0.1",
        "239.255.255.255",
        "240.0.0.1",
        "255.255.255.255",
        "::",
        "::1",
        "::7f00:1",
        "::ffff:10.0.0.1",
        "::ffff:169.254.169.254",
        "64:ff9b::a9fe:a9fe",
        "64:ff9b:1::1",
        "100::1",
        "2001::1",
        "2001:db8::1",
        "2002:a00:1::1",
        "2002:7f00:1::",
        "3fff::1",
        "5f00::1",
        "fc00::1",
        "fd00:ec2::254",
        "fe80::1",
        "fe80::1%eth0",
        "fec0::1",
        "ff02::1",
    ],
)
def test_special_purpose_addresses_are_not_public(address: str) -> None:
    """Private, local, shared, multicast and reserved ones are never public, in any notation."""
    assert not is_public(address)


@pytest.mark.parametrize(
    "address", ["", "1.1.1", "0x1.1.1.1", "01.1.1.1", "1.1.1.1 ", "example.com", "[::1]"]
)
def test_other_notations_are_not_addresses(address: str) -> None:
    """Text in an unusual notation is not an address."""
    assert not is_public(address)


@given(embedded=st.ip_addresses(v=4))
def test_embedded_ipv4_address_decides(embedded: object) -> None:
    """An IPv4 address in a mapped, NAT64 or 6to4 address decides whether that is public."""
    number = int(embedded)
    halves = f"{number >> 16:x}:{number & 0xFFFF:x}"
    disguises = (f"::ffff:{halves}", f"64:ff9b::{halves}", f"2002:{halves}::1")
    assert {is_public(address) for address in disguises} == {is_public(str(embedded))}
