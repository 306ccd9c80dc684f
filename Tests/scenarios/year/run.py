#!/usr/bin/python3 -B
"""run.py PROGRAMS: runs the year as root. YEAR_MINUTES (20) sets its length, and YEAR_OPTIONS go to each swarmd."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2]))

from harness.outcomes import State, summary
from harness.runner import Suite, run_suites
from scenario import REPORT, RESULTS, Year

if len(sys.argv) != 2:
    sys.exit(__doc__)
REPORT.unlink(missing_ok=True)
tests = [f"scenario.Year.{name}" for name in vars(Year) if name.startswith("test_")]
suite = Suite(Path(__file__).resolve().parent, "year", Year.budget_seconds, tests, is_basic=False)
outcomes = run_suites([suite], Path(sys.argv[1]), 1, RESULTS)
if REPORT.exists():
    print(REPORT.read_text())
print(summary(outcomes))
sys.exit(any(outcome.state != State.PASSED for outcome in outcomes))
