"""The promise that whatever worked with a release keeps working."""

from dataclasses import replace
from pathlib import Path

from .outcomes import Outcome, State
from .runner import Suite, run_suites


def passed(outcomes: list[Outcome]) -> set[str]:
    return {outcome.test for outcome in outcomes if outcome.state == State.PASSED}


def verdict(today: Outcome, has_worked: bool) -> Outcome:
    if today.state != State.PASSED and has_worked:
        return replace(today, state=State.FAILED, detail="only the release passes")
    if today.state == State.FAILED:
        return replace(today, state=State.SKIPPED, detail="it fails, but the release does not pass it either")
    return today


def compare(suites: list[Suite], programs: Path, release: Path, lanes: int, logs: Path) -> list[Outcome]:
    print(f"With today's programs in {programs}:", flush=True)
    today = run_suites(suites, programs, lanes, logs)
    print(f"With the release in {release}:", flush=True)
    worked = passed(run_suites(suites, release, lanes, logs / "release"))
    # On the release, the test of a fault that is mended since may have spoilt the lab for the others of its class.
    doubtful = {outcome.test for outcome in today if outcome.state == State.FAILED} - worked
    alone = [
        replace(suite, name=test, tests=[test])
        for suite in suites
        for test in suite.tests
        if test in doubtful and len(suite.tests) > 1
    ]
    worked |= passed(run_suites(alone, release, lanes, logs / "release"))
    verdicts = [verdict(outcome, outcome.test in worked) for outcome in today]
    if not worked and any(outcome.state != State.SKIPPED for outcome in today):
        verdicts.append(Outcome("the release", State.FAILED, "it passes no scenario, so nothing was compared"))
    print(f"The release passes {len(worked)} of {len(today)}, and {len(passed(today) - worked)} pass only today.")
    for outcome in verdicts:
        if outcome.state != State.PASSED:
            print(outcome)
    return verdicts
