#!/usr/bin/python3
"""Takes services with many settings through everything that happens to a service, in a lab. Needs root.

After each operation four things must hold: it ended as it said, each setting has its effect, nothing else has changed,
and no request was lost where the manual promises that. See docs/development/testing.md.
"""

import argparse
import itertools
import math
import os
import re
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2]))

import coverage
import runner
import serving
from harness.outcomes import Outcome, State, summary, write_xunit
from operations import Operation, operations
from plan import PLAIN_CASES, Case, all_pairs, unavailable
from runner import Result
from setting import Mode
from settings import SETTINGS
from testbed import testbed
from traffic import Way

# A lab with all operations is to end within 20 minutes on a slow machine.
SERVICES_PER_LAB = 7
# With fewer than two cores for each lab, tasks can start too late for the product's timeouts.
LABS_AT_ONCE = max(1, len(os.sched_getaffinity(0)) // 2)
MAXIMUM_SHRUNK_FAILURES = 3


@dataclass(frozen=True)
class Share:
    """The work of one lab."""

    cases: list[Case]
    changes: list[serving.Change]


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=os.path.abspath, help="the folder with swarmd, swarmctl and container-init")
    parser.add_argument("--seed", type=int, default=1, help="chooses the combinations")
    parser.add_argument("--all", action="store_true", help="all pairs of settings, and the slow operations too")
    parser.add_argument("--case", action="append", type=Case.parse, metavar="MODE:SETTING,…", help="this service only")
    parser.add_argument("--only", metavar="PATTERN", help="the operations that match, and those that they need")
    parser.add_argument("--serving", metavar="PATTERN", help="only the rows of serving.py that match")
    parser.add_argument("--shrink", action="store_true", help="find the settings that a failure needs")
    parser.add_argument("--list-labs", action="store_true", help="print the names of the labs that would run, and exit")
    parser.add_argument("--lab", metavar="NAME", help="this lab only")
    parser.add_argument("--xunit", type=Path, metavar="FILE", help="write the results there too")
    options = parser.parse_args()
    if options.serving and (options.case or options.only or options.all):
        parser.error("--serving cannot be combined with --case, --only or --all")
    return options


def say(line: str) -> None:
    # One write, since labs report concurrently.
    print(f"{line}\n", end="", flush=True)


def chosen_operations(programs: str, options: argparse.Namespace) -> list[Operation]:
    available = [operation for operation in operations(programs) if not operation.obstacle]
    needed = {
        step.name
        for operation in available
        if (re.search(options.only, operation.name) if options.only else options.all or not operation.is_slow)
        for step in runner.needed_for(operation.name, available)
    }
    if not needed:
        names = ", ".join(operation.name for operation in available)
        sys.exit(f"matrix.py: no operation matches {options.only}: {names}")
    return [operation for operation in available if operation.name in needed]


def run_lab(number: int, share: Share, options: argparse.Namespace) -> list[Result]:
    def report(line: str) -> None:
        say(f"lab {number}: {line}")

    steps = chosen_operations(options.programs, options) if share.cases else []
    has_spares = any(step.needs_spares for step in steps)
    with testbed(options.programs, number, has_spares) as cluster, ThreadPoolExecutor(1) as pool:
        # These mostly wait, so they run alongside the first operations.
        changes = pool.submit(serving.run, cluster, share.changes, report)
        results = runner.run(cluster, share.cases, steps, report, changes.result)
        first_failures = {found.case: found for found in reversed(results) if found.fault and not found.known_fault}
        results += changes.result()
        for failure in list(first_failures.values())[: MAXIMUM_SHRUNK_FAILURES if options.shrink else 0]:
            report(f"shrunk: --case {runner.shrink(cluster, failure, steps)} --only '^{failure.operation}$'")
    return results


def all_labs(options: argparse.Namespace) -> dict[str, Share]:
    """Divides the cases evenly among labs."""
    if options.serving:
        if changes := [change for change in serving.CHANGES if re.search(options.serving, change.name)]:
            return {"serving": Share([], changes)}
        sys.exit(f"matrix.py: no row matches {options.serving}: {'; '.join(row.name for row in serving.CHANGES)}")
    cases = options.case or all_pairs(options.seed, None if options.all else len(Mode))
    if not options.case and options.all:
        cases += PLAIN_CASES
    if invalid := [str(case) for case in cases if not case.is_valid]:
        sys.exit(f"matrix.py: the table does not allow {invalid[0]}")
    count = math.ceil(len(cases) / SERVICES_PER_LAB)
    labs = {str(n + 1): Share(cases[len(cases) * n // count : len(cases) * (n + 1) // count], []) for n in range(count)}
    if options.case or options.only:
        return labs
    if options.all:
        return labs | {"serving": Share([], serving.CHANGES)}
    return {"1": Share(cases, [row for row in serving.CHANGES if not row.is_slow])}


def chosen_labs(options: argparse.Namespace) -> dict[str, Share]:
    labs = all_labs(options)
    if options.lab and options.lab not in labs:
        sys.exit(f"matrix.py: with these options there is no lab {options.lab}, only: {' '.join(labs)}")
    return {options.lab: labs[options.lab]} if options.lab else labs


def run(shares: list[Share], options: argparse.Namespace) -> list[Result]:
    with ThreadPoolExecutor(LABS_AT_ONCE) as pool:
        labs = [pool.submit(run_lab, number, share, options) for number, share in enumerate(shares, 1)]
    return [result for lab in labs for result in lab.result()]


def judged_ways(results: list[Result]) -> list[tuple[str, str | None]]:
    """Fails a run that could not have seen lost requests."""
    outcomes = []
    for order, way in itertools.product(("stop-first", "start-first"), Way):
        count = sum((order, way) in result.judged for result in results if not result.known_fault)
        name = f"requests to the {way} in {order} updates of one task at a time"
        say(f"judged {count} times: {name}")
        outcomes.append((name, None if count else "never judged"))
    return outcomes


def report_known_faults(results: list[Result]) -> None:
    known = [result for result in results if result.known_fault]
    for result in known:
        say(f"known fault: {result.known_fault}: {'fails' if result.fault else 'passes'}: {result.options}")
        if result.fault:
            say(f"    {result.fault}")
    say(f"cases with a known fault: {len(known)} ran, {sum(bool(result.fault) for result in known)} of them failed")


def main() -> None:
    options = arguments()
    labs = chosen_labs(options)
    if options.list_labs:
        say("\n".join(labs))
        return
    os.environ["SWARM_CHECK_INVARIANTS"] = "1"
    skips = [f"the setting {name} needs {SETTINGS[name].requires[0]}" for name in unavailable()]
    skips += [f"{row.name}: {row.obstacle}" for row in operations(options.programs) if row.obstacle]
    for reason in skips:
        say(f"skipped: {reason}")
    cases = [case for share in labs.values() for case in share.cases]
    say(
        f"{len(cases)} services with {len({name for case in cases for name in case.names})} of {len(SETTINGS)} settings"
    )
    results = run(list(labs.values()), options)
    outcomes = [("every field has a row", "; ".join(coverage.problems()) or None)] + [
        (result.options, result.fault) for result in results if not result.known_fault
    ]
    # The first lab has the first of the lossless cases.
    if "1" in labs and not options.case and not options.only:
        outcomes += judged_ways(results)
    report_known_faults(results)
    failures = [(name, fault) for name, fault in outcomes if fault]
    for name, fault in failures:
        say(f"✘ {fault}\n    {name}")
    counted = [Outcome(name, State.FAILED if fault else State.PASSED, fault or "") for name, fault in outcomes]
    counted += [Outcome(reason, State.SKIPPED) for reason in skips]
    if options.xunit:
        write_xunit(counted, options.xunit)
    say(f"matrix: {summary(counted)}")
    sys.exit(bool(failures))


main()
