#!/usr/bin/python3 -B
"""Runs scenarios on a folder of programs, as root."""

import argparse
import os
import re
import sys
from dataclasses import replace
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from harness import ROOT
from harness.outcomes import State, summary, write_xunit
from harness.runner import discover, run_suites


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="the folder with swarmd, swarmctl and container-init")
    parser.add_argument("names", nargs="*", help="only these modules, classes or tests")
    parser.add_argument("--filter", type=re.compile, default="", help="only tests whose name has this pattern")
    parser.add_argument("--all", action="store_true", help="also the slow ones")
    parser.add_argument("--basic", action=argparse.BooleanOptionalAction, help="only those of `make test`, or the rest")
    parser.add_argument("--list", action="store_true", help="print each class with its budget, and run nothing")
    parser.add_argument("--lanes", type=int, default=os.environ.get("LAB_LANES", "1"), help="labs at a time")
    parser.add_argument("--xunit", type=Path, help="write the outcomes to this file")
    parser.add_argument("--logs", type=Path, default=ROOT / ".build/scenarios", help="the folder for logs")
    parser.add_argument("--folder", type=Path, default=Path(__file__).parent, help="the folder with test_*.py")
    options = parser.parse_intermixed_args()
    suites = discover(options.folder.resolve(), options.names, options.all)
    suites = [replace(suite, tests=list(filter(options.filter.search, suite.tests))) for suite in suites]
    suites = [suite for suite in suites if suite.tests and options.basic in (None, suite.is_basic)]
    if not suites:
        parser.error(f"{options.folder} has no such scenarios")
    if options.list:
        for suite in suites:
            print(suite.name, suite.budget_seconds)
        return 0
    if not (options.programs / "swarmctl").exists():
        parser.error(f"{options.programs} has no swarmctl: make build")
    outcomes = run_suites(suites, options.programs, options.lanes, options.logs)
    if options.xunit:
        write_xunit(outcomes, options.xunit)
    print(summary(outcomes))
    return int(any(outcome.state == State.FAILED for outcome in outcomes))


if __name__ == "__main__":
    sys.exit(main())
