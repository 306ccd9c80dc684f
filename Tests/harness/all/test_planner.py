"""Tests of the choice of pieces."""

import math
import re
import subprocess
import unittest
from pathlib import Path

import pieces
from planner import Outcome, Piece, Refusal, Result, outcome_of, plan, select, summary

PIECES = [Piece("a/1", "", 100), Piece("a/2", "", 500), Piece("ab", "", 100)]


def names(chosen: list[Piece]) -> str:
    return " ".join(piece.name for piece in chosen)


def result(ended: float, seconds: int = 100, outcome: Outcome = Outcome.PASSED) -> Result:
    return Result(outcome, "c0ffee", seconds, ended)


class PlannerTests(unittest.TestCase):
    def test_plan(self) -> None:
        rows: list[tuple[str, dict[str, Result], float, str]] = [
            ("no limit", {}, math.inf, "a/1 a/2 ab"),
            ("a long piece is passed over", {}, 300, "a/1 ab"),
            ("durations add up", {}, 650, "a/1 a/2"),
            ("nothing fits", {}, 99, ""),
            ("no result, then the oldest", {"a/1": result(2), "a/2": result(1)}, math.inf, "ab a/2 a/1"),
            ("faster than estimated", {"a/2": result(1, 10)}, 50, "a/2"),
            ("slower than estimated", {"a/1": result(1, 900)}, 800, "a/2 ab"),
            ("an early failure", {"a/2": result(1, 10, Outcome.FAILED)}, 50, ""),
            ("a skip", {"a/2": result(1, 0, Outcome.SKIPPED)}, 50, ""),
        ]
        for why, results, seconds, expected in rows:
            self.assertEqual(names(plan(PIECES, results, seconds)), expected, why)

    def test_select(self) -> None:
        for steps, expected in [("", "a/1 a/2 ab"), ("a", "a/1 a/2"), ("ab a/2", "a/2 ab"), ("a a/1 a", "a/1 a/2")]:
            self.assertEqual(names(select(PIECES, steps.split())), expected)
        for step, known in [("c", "a ab"), ("a/3", "a/1 a/2")]:
            with self.assertRaisesRegex(Refusal, f"no step {step}, only: {known}$"):
                select(PIECES, ["a", step])

    def test_outcome(self) -> None:
        for status, output, expected in [
            (0, "10 passed, 0 failed, 0 skipped", Outcome.PASSED),
            (0, "skipped: no shop", Outcome.SKIPPED),
            (0, "skipped: no corpus\nteams: 0 passed, 0 failed", Outcome.SKIPPED),
            (0, 'Test loads() skipped: "no corpus"\n10 passed, 0 failed', Outcome.PARTLY_SKIPPED),
            (1, "skipped: no shop", Outcome.FAILED),
            (None, "3 passed", Outcome.FAILED),
        ]:
            self.assertIs(outcome_of(status, output.splitlines()), expected, output)

    def test_skipped_pieces_have_not_passed(self) -> None:
        text = summary({"a": Outcome.SKIPPED, "b": Outcome.PARTLY_SKIPPED}, 2, 1)
        self.assertEqual(text, "test-all: 0 steps passed, 0 failed, 1 skipped, 1 partly skipped, in 1 s")

    def test_each_benchmark_is_a_piece(self) -> None:
        root = Path(__file__).resolve().parents[3]
        makefile = (root / "Makefile").read_text()
        found = {piece.name: piece for piece in pieces.benchmarks(makefile)}
        # make itself says which scripts the targets run. newest.py only fetches the peers.
        targets = re.findall(r"^(bench-[\w-]+):", makefile, re.MULTILINE)
        commands = "".join(
            subprocess.check_output(["make", "--dry-run", f"FILE_SYSTEM={system}", *targets], cwd=root, text=True)
            for system in ("", "xfs")
        )
        self.assertEqual(set(found), set(re.findall(r"Tests/(benchmarks/(?!newest\.)\S+)\.py", commands)))
        self.assertEqual(found["benchmarks/raft"].products, {"raft-bench"})
        self.assertEqual(found["benchmarks/raft"].dependencies, ("newest-deps",))
