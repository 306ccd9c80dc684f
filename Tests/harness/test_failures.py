"""Tests of the summary at the end of `make test`."""

import subprocess
import tempfile
import unittest
from pathlib import Path

TRACEBACK = ["Traceback (most recent call last):", *(f"  File a.py, line {n}." for n in range(12)), "OSError: full"]
CHECK = ["✘ Test b() recorded an issue at B.swift:1:2: Expectation failed: (a → 1) == 2", "↳ its output", "goes on"]


def summary(status: int = 1, **logs: list[str]) -> list[str]:
    with tempfile.TemporaryDirectory() as folder:
        for name, lines in logs.items():
            Path(folder, f"{name}.log").write_text("\n".join(lines))
            Path(folder, f"{name}.result").write_text(f"9 {status}\n")
        return subprocess.check_output([Path(__file__).parent / "runners/failures.py", folder], text=True).splitlines()


class FailuresTests(unittest.TestCase):
    def test_each_kind_of_failure_is_whole(self) -> None:
        for failure, after in [
            (["✘ test_a.A.test_b (3 s)", *TRACEBACK], "test_a.A: 4 of 60 s; its log is a.log"),
            (["ERROR: test_b (test_a.A.test_b)", *TRACEBACK], "Ran 2 tests in 1s"),
            (CHECK, "✘ Test b() failed after 0.1 seconds with 1 issue."),
            (["not ok 2 limits", "# got 5"], "ok 3 devices"),
            (["A.swift:3: Fatal error: Index out of range", "0 main"], "Registers:"),
        ]:
            self.assertEqual(summary(a=["✔ other", *failure, after, "noise"]), ["failed: a", *failure])

    def test_many_failures_fit_the_end_of_the_output(self) -> None:
        for count in (5, 100):
            lines = summary(**{f"step{number}": TRACEBACK for number in range(count)})
            self.assertLess(len(lines), 47)
            for line in TRACEBACK:
                self.assertEqual("".join(lines).count(line.strip()), count)

    def test_a_killed_step_names_the_test_that_hung(self) -> None:
        log = ["◇ Test a() started.", "✔ Test a() passed after 1.0 seconds.", "◇ Test b(x:) started."]
        self.assertEqual(summary(137, a=log), ["failed: a, killed after 9 s; did not end: b(x:)", *log])

    def test_a_passed_step_is_left_out(self) -> None:
        self.assertEqual(summary(0, a=TRACEBACK), [])
