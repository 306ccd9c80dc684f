"""lane.py PROGRAMS OUTCOMES TEST...: runs tests of one class, in the namespaces that the runner has made for it."""

import contextlib
import dataclasses
import json
import os
import queue
import signal
import sys
import threading
import time
import traceback
import unittest
from pathlib import Path

from .outcomes import Outcome, State, flattened, outcome_of

BUDGETS_UNTIL_TIMEOUT = 4


def main(programs: str, path: str, *names: str) -> None:
    tests = list(flattened(unittest.defaultTestLoader.loadTestsFromNames(names)))
    case = type(tests[0])
    case.programs = Path(programs)
    waiting, ended, states = queue.SimpleQueue(), queue.SimpleQueue(), {}
    for test in tests:
        waiting.put(test)

    def record(outcome: Outcome) -> None:
        states[outcome.test] = outcome.state
        with open(path, "a") as file:
            print(json.dumps(dataclasses.asdict(outcome)), file=file)

    def record_rest(state: State, detail: str) -> None:
        for name in [name for name in names if name not in states]:
            record(Outcome(name, state, detail))

    def work() -> None:
        with contextlib.suppress(queue.Empty):
            while True:
                ended.put(outcome := outcome_of(waiting.get_nowait()))
                while case.is_story and outcome.state == State.FAILED:
                    ended.put(Outcome(waiting.get_nowait().id(), State.SKIPPED, f"it builds on {outcome.test}"))

    limit = BUDGETS_UNTIL_TIMEOUT * case.budget_seconds
    deadline = time.monotonic() + limit
    try:
        if getattr(case, "__unittest_skip__", False):
            raise unittest.SkipTest(case.__unittest_skip_why__)
        case.setUpClass()
        case.addClassCleanup(case.tearDownClass)
        for _ in range(case.at_once):
            threading.Thread(target=work, daemon=True).start()
        for _ in tests:
            record(ended.get(timeout=max(0, deadline - time.monotonic())))
    except unittest.SkipTest as reason:
        record_rest(State.SKIPPED, str(reason))
    except queue.Empty:
        record_rest(State.FAILED, f"its class has not ended after {limit} s")
    except (Exception, KeyboardInterrupt):
        record_rest(State.FAILED, traceback.format_exc())
    if State.FAILED in states.values() and hasattr(case, "lab"):
        for log in sorted(Path(case.lab.folder).glob("*/swarmd.log")):
            print(f"--- {log}\n{log.read_text(errors='replace')}")
    case.doClassCleanups()
    if errors := [line for error in case.tearDown_exceptions for line in traceback.format_exception(*error)]:
        record(Outcome(f"{case.__module__}.{case.__name__}.tearDownClass", State.FAILED, "".join(errors)))


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    main(*sys.argv[1:])
    # The threads of a test that hangs must not keep the process alive.
    os._exit(0)
