"""Return paths: each email has its own, which cannot be forged."""

from uuid import UUID, uuid4

from hypothesis import given
from hypothesis import strategies as st

from tidings.email.return_path import ReturnPath

PATHS = ReturnPath("a secret")
BOUNCES = "bounces.example.com"
LOCAL_PART_LIMIT = 64  # RFC 5321, section 4.5.3.1.1


@given(st.uuids(), st.emails())
def test_return_path_identifies_email(notification_id: UUID, to: str) -> None:
    """A return path contains the notification's id, and recognises the recipient's address."""
    bounced = PATHS.read(PATHS.of(notification_id, to, BOUNCES))
    assert bounced is not None
    assert bounced.notification_id == notification_id
    assert bounced.fits(to)


@given(st.uuids(), st.emails(), st.data())
def test_changed_return_path_is_invalid(notification_id: UUID, to: str, data: st.DataObject) -> None:
    """A return path with a single changed character is invalid, unless it is in the domain."""
    path = PATHS.of(notification_id, to, BOUNCES)
    place = data.draw(st.integers(0, path.index("@")))
    other = data.draw(st.sampled_from("abcxyz234567@+.=").filter(lambda one: one != path[place]))
    assert PATHS.read(path[:place] + other + path[place + 1 :]) is None


@given(st.text())
def test_other_addresses_are_not_return_paths(text: str) -> None:
    """Any other address is not a return path, and causes no error."""
    assert PATHS.read(text) is None
    assert PATHS.read(f"b+{text}@bounces.example.com") is None


def test_return_path_is_case_insensitive() -> None:
    """A mail server may change the case of the address."""
    notification_id = uuid4()
    bounced = PATHS.read(PATHS.of(notification_id, "Ada@Example.com", BOUNCES).upper())
    assert bounced is not None
    assert bounced.notification_id == notification_id
    assert bounced.fits("ada@EXAMPLE.com")


def test_return_path_rejects_other_recipient() -> None:
    """The return path shows whether the email was sent to a reported address."""
    bounced = PATHS.read(PATHS.of(uuid4(), "ada@example.com", BOUNCES))
    assert bounced is not None
    assert not bounced.fits("grace@example.com")


def test_return_path_matches_domain_in_ascii() -> None:
    """Reports contain an internationalised domain in ASCII. It is the same mailbox."""
    bounced = PATHS.read(PATHS.of(uuid4(), "ada@bücher.example", BOUNCES))
    assert bounced is not None
    assert bounced.fits("ada@xn--bcher-kva.example")


def test_return_path_is_unique_and_constant() -> None:
    """All attempts of an email share one, which fits the limit of a local part."""
    first, second = uuid4(), uuid4()
    assert PATHS.of(first, "ada@example.com", BOUNCES) == PATHS.of(first, "ada@example.com", BOUNCES)
    assert PATHS.of(first, "ada@example.com", BOUNCES) != PATHS.of(second, "ada@example.com", BOUNCES)
    assert len(PATHS.of(first, "ada@example.com", BOUNCES).partition("@")[0]) <= LOCAL_PART_LIMIT


def test_return_path_of_other_installation_is_invalid() -> None:
    """A return path with another secret is not accepted."""
    assert PATHS.read(ReturnPath("another secret").of(uuid4(), "ada@example.com", BOUNCES)) is None


def test_return_path_is_valid_at_each_domain() -> None:
    """Bounces arrive at the domain of each sender, also after it was removed from the settings."""
    notification_id = uuid4()
    for domain in (BOUNCES, "bounces.shop.example"):
        path = PATHS.of(notification_id, "ada@example.com", domain)
        bounced = PATHS.read(path)
        assert path.endswith(f"@{domain}")
        assert bounced is not None
        assert bounced.notification_id == notification_id


def test_return_path_survives_change_of_secret() -> None:
    """After a change of the secret, return paths of earlier emails are still valid."""
    later = ReturnPath("a new one", old_secrets=["a secret"])
    email = uuid4()
    for maker in (PATHS, later):
        bounced = later.read(maker.of(email, "ada@example.com", BOUNCES))
        assert bounced is not None
        assert bounced.notification_id == email
        assert (bounced.fits("ada@example.com"), bounced.fits("bob@example.com")) == (True, False)
        assert later.fits("ada@example.com", maker.tag("ada@example.com"))
        assert not later.fits("bob@example.com", maker.tag("ada@example.com"))


def test_shared_email_has_the_token_that_every_release_reads() -> None:
    """Only a capital marks it. A path in another case is valid, and is not taken for a shared one."""
    shared = PATHS.of(UUID(int=1), "ada@example.com", BOUNCES, is_shared=True)
    assert shared.lower() == "b+aaaaaaaaaaaaaaaaaaaaaaaaahmubtkbn6v4rdq6jfiw4e4c@bounces.example.com"
    assert [PATHS.read(one).is_shared for one in (shared, shared.lower(), shared.upper())] == [
        True,
        False,
        False,
    ]


def test_return_path_names_a_copy() -> None:
    """The key is signed, so the reader of a copy cannot report for the user or for another copy."""
    path = PATHS.of(uuid4(), "ada@example.com", BOUNCES, copy="bcc[19]")
    assert PATHS.read(path.upper()).copy == "bcc[19]"
    assert len(path.partition("@")[0]) <= LOCAL_PART_LIMIT
    assert [PATHS.read(path.replace("000bcc19@", other)) for other in ("@", "000bcc18@")] == [None, None]
