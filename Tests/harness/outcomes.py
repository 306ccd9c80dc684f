"""How a test has ended, and the xunit file that test.sh counts."""

import time
import unittest
from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum, auto
from pathlib import Path
from xml.etree import ElementTree


class State(StrEnum):
    PASSED = auto()
    FAILED = auto()
    SKIPPED = auto()


@dataclass(frozen=True)
class Outcome:
    test: str
    state: State
    detail: str = ""
    seconds: float = 0

    def __str__(self) -> str:
        if self.state == State.SKIPPED:
            return f"skipped: {self.test}: {self.detail}"
        mark = "✔" if self.state == State.PASSED else "✘"
        return f"{mark} {self.test} ({self.seconds:.0f} s)\n{self.detail}".rstrip()


def flattened(suite: unittest.TestSuite) -> Iterator[unittest.TestCase]:
    for entry in suite:
        yield from flattened(entry) if isinstance(entry, unittest.TestSuite) else [entry]


def outcome_of(test: unittest.TestCase) -> Outcome:
    """Runs a test. It has passed only if no part of it was skipped or is expected to fail."""
    result, began = unittest.TestResult(), time.monotonic()
    test.run(result)
    failures = [text if part is test else f"{part}\n{text}" for part, text in result.failures + result.errors]
    failures += ["it passes, but is marked as an expected failure" for _ in result.unexpectedSuccesses]
    skips = [reason for _, reason in result.skipped] + ["a known fault" for _ in result.expectedFailures]
    state = State.FAILED if failures else State.SKIPPED if skips else State.PASSED
    detail = "\n".join(failures or skips[:1]) or getattr(test, "figures", "")
    return Outcome(test.id(), state, detail, time.monotonic() - began)


def summary(outcomes: list[Outcome]) -> str:
    return ", ".join(f"{sum(outcome.state == state for outcome in outcomes)} {state}" for state in State)


def write_xunit(outcomes: list[Outcome], path: Path) -> None:
    suite = ElementTree.Element("testsuite")
    for outcome in outcomes:
        case = ElementTree.SubElement(suite, "testcase", name=outcome.test, time=f"{outcome.seconds:.1f}")
        if outcome.state != State.PASSED:
            # XML cannot contain the control characters that a command may have printed.
            message = "".join(letter if letter.isprintable() else " " for letter in outcome.detail)
            ElementTree.SubElement(case, "failure" if outcome.state == State.FAILED else "skipped", message=message)
    ElementTree.ElementTree(suite).write(path, encoding="utf-8")
