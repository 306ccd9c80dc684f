"""Finds scenarios, and runs each class in namespaces of its own, from which no other machine can be reached."""

import importlib
import json
import os
import re
import subprocess
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from .case import LabCase
from .lab import PYTHON, ROOT, SUPPORT
from .lane import BUDGETS_UNTIL_TIMEOUT
from .outcomes import Outcome, State

# For taking the lab down after a timeout.
CLEANUP_SECONDS = 60
# Folders that are named after the parts of the manual. The others of Tests/scenarios have commands of their own.
PARTS = ["start", "apps", "data", "cluster", "reference"]


@dataclass(frozen=True)
class Suite:
    """The chosen tests of one class."""

    folder: Path
    name: str
    budget_seconds: int
    tests: list[str]
    is_basic: bool


def matches(test: str, name: str) -> bool:
    return f".{name}." in f".{test}."


def discover(folder: Path, names: list[str], with_slow: bool) -> list[Suite]:
    """Returns the largest budget first. A name is that of a module, a class or a test, or several joined by dots."""
    folders = [folder, *(folder / part for part in PARTS)]
    sys.path[:0] = map(str, [*folders, SUPPORT])
    paths = sorted((path for each in folders for path in each.glob("test_*.py")), key=lambda path: path.name)
    suites = []
    for path in paths:
        if sum(other.name == path.name for other in paths) > 1:
            sys.exit(f"two folders have a {path.name}: rename one")
        if re.search(r"^\s*(from|import) test_", path.read_text(), re.MULTILINE):
            sys.exit(f"{path} imports another file of tests: move what they share to {SUPPORT}")
        for case in vars(importlib.import_module(path.stem)).values():
            if not (isinstance(case, type) and issubclass(case, unittest.TestCase) and case.__module__ == path.stem):
                continue
            name = f"{path.stem}.{case.__name__}"
            if not issubclass(case, LabCase):
                sys.exit(f"{name} is not a LabCase, so it would never run")
            known = unittest.defaultTestLoader.getTestCaseNames(case)
            methods = dict.fromkeys(key for base in reversed(case.__mro__) for key in vars(base) if key in known)
            tests = [
                f"{name}.{method}"
                for method in methods
                if with_slow or not (hasattr(case, "is_slow") or hasattr(getattr(case, method), "is_slow"))
            ]
            if tests := [test for test in tests if not names or any(matches(test, word) for word in names)]:
                suites.append(Suite(path.parent, name, case.budget_seconds, tests, "is_basic" in vars(case)))
    for word in names:
        if not any(matches(test, word) for suite in suites for test in suite.tests):
            sys.exit(f"no scenario is called {word}{'' if with_slow else '; slow ones need --all'}")
    return sorted(suites, key=lambda suite: -suite.budget_seconds)


def run_suite(suite: Suite, programs: Path, log: Path) -> list[Outcome]:
    if os.geteuid() != 0:
        return [Outcome(test, State.SKIPPED, "a lab needs root") for test in suite.tests]
    limit = BUDGETS_UNTIL_TIMEOUT * suite.budget_seconds + CLEANUP_SECONDS
    log.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.NamedTemporaryFile("r") as file, log.open("w") as output:
        command = ["timeout", "--foreground", "--signal=KILL", str(limit), ROOT / "Tests/harness/inside.sh"]
        command += [PYTHON, "-Bum", "harness.lane", programs.resolve(), file.name, *suite.tests]
        environment = os.environ | {"PYTHONPATH": f"{suite.folder}:{SUPPORT}:{ROOT / 'Tests'}"}
        status = subprocess.call(
            command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=environment, cwd=ROOT
        )
        outcomes = [Outcome(**json.loads(line)) for line in file]
    missing = [test for test in suite.tests if test not in {outcome.test for outcome in outcomes}]
    if status != 0 and not missing:
        missing = [f"{suite.name}.tearDownClass"]
    return outcomes + [Outcome(test, State.FAILED, f"its process has ended with {status}") for test in missing]


def run_suites(suites: list[Suite], programs: Path, lanes: int, logs: Path) -> list[Outcome]:
    def report(suite: Suite) -> list[Outcome]:
        began, log = time.monotonic(), logs / f"{suite.name}.log"
        outcomes = run_suite(suite, programs, log)
        took = f"{suite.name}: {time.monotonic() - began:.0f} of {suite.budget_seconds} s; its log is {log}"
        print("\n".join([*map(str, outcomes), took]), flush=True)
        return outcomes

    with ThreadPoolExecutor(lanes) as pool:
        return [outcome for outcomes in pool.map(report, suites) for outcome in outcomes]
