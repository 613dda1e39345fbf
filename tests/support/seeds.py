"""Gives each test the same random values for the same `--seed`, in any order and in any process.

Test code gets seeded values from the functions of `random` and `secrets`, and from `uuid4`. Each test and
each set-up of a fixture has its own sequence, so names in shared servers stay unique. Other code keeps the
real functions: its tasks would take values out of a test's sequence at unpredictable times.

A name that must differ between processes or runs on one machine needs `os.urandom`.
"""

import os
import random
import secrets
import sys
import uuid
from base64 import urlsafe_b64encode
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import wraps
from pathlib import Path
from types import FrameType, ModuleType

import pytest
from hypothesis.internal.conjecture import providers

TESTS = f"{Path(__file__).parents[1]}{os.sep}"

_DRAWS: dict[ModuleType, dict[str, Callable[..., object]]] = {
    random: {
        name: getattr(random.Random, name)
        for name in set(random.__all__) & set(dir(random.Random)) - {"seed", "getstate", "setstate"}
    },
    secrets: {
        "choice": random.Random.choice,
        "randbelow": random.Random.randrange,
        "randbits": random.Random.getrandbits,
        "token_bytes": lambda chance, nbytes=32: chance.randbytes(nbytes),
        "token_hex": lambda chance, nbytes=32: chance.randbytes(nbytes).hex(),
        "token_urlsafe": lambda chance, nbytes=32: (
            urlsafe_b64encode(chance.randbytes(nbytes)).rstrip(b"=").decode()
        ),
    },
    uuid: {"uuid4": lambda chance: uuid.UUID(bytes=chance.randbytes(16), version=4)},
}


class Seeds:
    """The plugin. Create it before test modules import `uuid4`."""

    def __init__(self) -> None:
        self._seed = 0
        self._uses: Counter[str] = Counter()
        self._running: str | None = None
        self._sequences: dict[str, random.Random] = {}
        for module, draws in _DRAWS.items():
            for name, draw in draws.items():
                setattr(module, name, self._seeded_in_tests(getattr(module, name), draw))
        # Hypothesis mixes in constants from the modules that the process happens to have imported so far.
        pytest.MonkeyPatch().setattr(providers, "_get_local_constants", providers.Constants)

    @pytest.hookimpl(tryfirst=True)
    def pytest_configure(self, config: pytest.Config) -> None:
        """Pass the seed to Hypothesis, and to other processes for the order of their sets."""
        self._seed = config.option.hypothesis_seed = config.option.seed
        os.environ["PYTHONHASHSEED"] = str(self._seed % 2**32)

    def pytest_report_header(self) -> str:
        """Print the seed at the start."""
        return f"seed: {self._seed} (the same values again: --seed {self._seed})"

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """Print the seed at the end."""
        terminalreporter.write_line(self.pytest_report_header())

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> object:
        """Start the sequence of a test."""
        with self._sequences_of(item.nodeid):
            return (yield)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self) -> object:
        """Seed the chance in our code in this process too, such as the choice among weighted providers."""
        random.seed(self._running)
        return (yield)

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(
        self, fixturedef: pytest.FixtureDef[object], request: pytest.FixtureRequest
    ) -> object:
        """Start the sequence of a fixture, which does not depend on the first test that needs it."""
        name = f"{request.node.nodeid} {fixturedef.baseid} {fixturedef.argname} {request.param_index}"
        with self._sequences_of(name):
            return (yield)

    @contextmanager
    def _sequences_of(self, name: str) -> Iterator[None]:
        # A fixture that is set up again may find its earlier names in a server that is still running.
        self._uses[name] += 1
        outer = self._running, self._sequences
        self._running, self._sequences = f"{self._seed} {name} {self._uses[name]}", {}
        try:
            yield
        finally:
            self._running, self._sequences = outer

    def _seeded_in_tests(self, real: Callable[..., object], draw: Callable[..., object]) -> object:
        @wraps(real)
        def either(*args: object, **options: object) -> object:
            caller = sys._getframe(1)
            if not caller.f_code.co_filename.startswith(TESTS):
                return real(*args, **options)
            return draw(self._sequence_for(caller), *args, **options)

        return either

    def _sequence_for(self, caller: FrameType) -> random.Random:
        """Constants of modules are the same for every seed, because some are needed before the options."""
        while self._running is None and caller.f_code.co_name != "<module>" and caller.f_back:
            caller = caller.f_back
        file = caller.f_code.co_filename.removeprefix(TESTS)
        if file not in self._sequences:
            self._sequences[file] = random.Random(f"{self._running} {file}")  # noqa: S311 - no secret
        return self._sequences[file]
