"""Lets each process of a run collect the tests in another order.

A first run compiles all modules. In the same order, each process would compile each of them itself.
"""

import os

import pytest


class SharedCompiling:
    """The plugin, for one of several processes."""

    @pytest.hookimpl(wrapper=True)
    def pytest_make_collect_report(self, collector: pytest.Collector) -> pytest.CollectReport:
        """Begin at another place in each folder."""
        report = yield
        if isinstance(collector, pytest.Directory):
            process = int(os.environ["PYTEST_XDIST_WORKER"].removeprefix("gw"))
            start = len(report.result) * process // int(os.environ["PYTEST_XDIST_WORKER_COUNT"])
            report.result = report.result[start:] + report.result[:start]
        return report

    @pytest.hookimpl(tryfirst=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        """Restore the order, because all processes have to list the same tests."""
        items.sort(key=lambda item: item.path.parts)
