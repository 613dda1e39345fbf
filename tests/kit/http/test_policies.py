"""The hosts that a `Content-Security-Policy` allows."""

import pytest

from tidings.kit.http.policies import image_source


@pytest.mark.parametrize(
    ("url", "source"),
    [
        ("https://shop.example/logo.png?v=1", "https://shop.example"),
        ("https://Cdn.Shop.example:8443/logo.png", "https://cdn.shop.example:8443"),
        ("https://user@bücher.example/logo.png", "https://xn--bcher-kva.example"),
        ("https://shop.example;script-src/logo.png", None),
        ("https://*.example/logo.png", None),
        ("https://[::1]/logo.png", None),
        ("https://shop.example:port/logo.png", None),
        ("https://", None),
        ("http://shop.example/logo.png", None),
    ],
)
def test_host_of_an_image(url: str, source: str | None) -> None:
    """Only the host of the image is allowed, and no URL can add anything else to the policy."""
    assert image_source(url) == source
