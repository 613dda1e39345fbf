"""Fails a skipped test in CI, where no one reads the list of skips."""

import os

import pytest

NOT_ROOT = "needs root"
ALLOWED = {
    NOT_ROOT: "GitHub runs the tests without root. `.ci/run` as root runs these too.",
    "git-send-email is not installed": "Ubuntu's package does not fit the newer Git on GitHub's runner.",
}
"""The reasons for which CI may skip a test, and why that is acceptable."""

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason=NOT_ROOT)


class NoSilentSkips:
    """The plugin."""

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(self) -> pytest.TestReport:
        """Check a test that a mark, a fixture or its own code has skipped."""
        report = yield
        _fail_if_skipped(report)
        return report

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_make_collect_report(self) -> pytest.CollectReport:
        """Check a module that skips all its tests."""
        report = yield
        _fail_if_skipped(report)
        return report


def _fail_if_skipped(report: pytest.TestReport | pytest.CollectReport) -> None:
    if not os.environ.get("CI") or not report.skipped or hasattr(report, "wasxfail"):
        return
    reason = report.longrepr[2].removeprefix("Skipped: ")
    if reason not in ALLOWED:
        report.outcome = "failed"
        report.longrepr = (
            f"CI does not skip tests: {reason}. "
            "Provide what the test needs, or add the reason to ALLOWED in tests/support/skips.py"
        )
