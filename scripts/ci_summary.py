"""Prints the slowest test files and the result of `.ci/run`, from the reports in a folder.

The file `stages` has a line for each stage that ran: its name, exit code and seconds. A stage of tests also
leaves a JUnit report, `<name>.xml`.
"""

import sys
from collections import Counter
from pathlib import Path
from xml.etree import ElementTree as ET

SLOWEST_FILES = 15


def read_tests(report: Path) -> list[ET.Element]:
    """The tests that ran. A stage that broke off has left no readable report."""
    try:
        tests = ET.parse(report).iter("testcase")  # noqa: S314 - pytest has just written it
    except (OSError, ET.ParseError):
        return []
    return [test for test in tests if test.find("skipped") is None]


def has_failed(test: ET.Element) -> bool:
    return any(part.tag in {"failure", "error"} for part in test)


def print_slowest_files(tests: list[ET.Element]) -> None:
    milliseconds: Counter[str] = Counter()
    for test in tests:
        milliseconds[test.get("file", "")] += round(1_000 * float(test.get("time", 0)))
    print("\nSlowest files:")
    for file, total in milliseconds.most_common(SLOWEST_FILES):
        print(f"{total / 1_000:6.0f} s  {file}")


def summarise(reports: Path) -> bool:
    """Print the summary. Returns whether every stage has passed."""
    all_tests: list[ET.Element] = []
    failed = 0
    print("\nStages:")
    for line in (reports / "stages").read_text("utf-8").splitlines():
        stage, code, seconds = line.split()
        tests = read_tests(reports / f"{stage}.xml")
        is_broken = code != "0" or (stage.startswith("test") and not tests)
        failures = sum(map(has_failed, tests)) or int(is_broken)
        print(f"{seconds:>6} s  make {stage}{': failed' if failures else ''}")
        all_tests += tests
        failed += failures
    if all_tests:
        print_slowest_files(all_tests)
    passed = sum(not has_failed(test) for test in all_tests)
    print(f"\nCI: {passed} passed, {failed} failed")
    return failed == 0


if __name__ == "__main__":
    sys.exit(0 if summarise(Path(sys.argv[1])) else 1)
