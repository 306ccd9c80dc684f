"""Decides which pieces of `make test-all` run, and words their results. No I/O and no clock."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import StrEnum


class Refusal(Exception):
    """The run cannot start or continue. The text is for the user."""


@dataclass(frozen=True)
class Piece:
    # STEP or STEP/PART.
    name: str
    command: str
    # On two cores of 2 GHz.
    estimated_seconds: int
    # Targets of the Makefile that install what the command needs.
    dependencies: tuple[str, ...] = ()
    # Test bundles and tools, besides the programs of `make build`.
    products: frozenset[str] = frozenset()

    @property
    def step(self) -> str:
        return self.name.partition("/")[0]


class Outcome(StrEnum):
    PASSED = "passed"
    FAILED = "FAILED"
    SKIPPED = "skipped"
    # Some of its tests passed, and the others lacked their inputs.
    PARTLY_SKIPPED = "partly skipped"


@dataclass(frozen=True)
class Result:
    outcome: Outcome
    commit: str
    seconds: int
    # Unix time.
    ended: float


Results = Mapping[str, Result]


def select(pieces: Sequence[Piece], names: Sequence[str]) -> list[Piece]:
    """Returns the named steps' pieces and the named pieces, or all without a name."""
    for name in names:
        if not any(name in (piece.name, piece.step) for piece in pieces):
            siblings = [piece.name for piece in pieces if piece.step == name.partition("/")[0]]
            known = siblings or dict.fromkeys(piece.step for piece in pieces)
            raise Refusal(f"there is no step {name}, only: {' '.join(known)}")
    return [piece for piece in pieces if not names or piece.name in names or piece.step in names]


def expected_seconds(piece: Piece, results: Results) -> int:
    last = results.get(piece.name)
    if last is None:
        return piece.estimated_seconds
    # A piece that did not pass may have ended early.
    return last.seconds if last.outcome is Outcome.PASSED else max(last.seconds, piece.estimated_seconds)


def plan(pieces: Sequence[Piece], results: Results, seconds: float) -> list[Piece]:
    """Returns the pieces that fit into `seconds`: first those without a result, then the oldest."""
    planned = []
    for piece in sorted(pieces, key=lambda piece: results[piece.name].ended if piece.name in results else 0):
        if (needed := expected_seconds(piece, results)) < seconds:
            planned.append(piece)
            seconds -= needed
    return planned


def outcome_of(status: int | None, lines: Sequence[str]) -> Outcome:
    """`status` is None after a timeout. `lines` is the output, with at least one line."""
    if status != 0:
        return Outcome.FAILED
    if re.search(r"^skipped: |\b0 passed", lines[-1]):
        return Outcome.SKIPPED
    return Outcome.PARTLY_SKIPPED if any("skipped: " in line for line in lines) else Outcome.PASSED


def table(pieces: Sequence[Piece], results: Results, remarks: Mapping[str, str]) -> str:
    rows = [("PIECE", "RESULT", "COMMIT", "DURATION", "ENDED (UTC)", "THIS RUN")]
    for piece in pieces:
        cells = ("-", "-", f"~{piece.estimated_seconds} s", "-")
        if last := results.get(piece.name):
            ended = datetime.fromtimestamp(last.ended, UTC)
            cells = (last.outcome, last.commit, f"{last.seconds} s", f"{ended:%Y-%m-%d %H:%M}")
        rows.append((piece.name, *cells, remarks.get(piece.name, "")))
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return "\n".join("  ".join(map(str.ljust, row, widths)).rstrip() for row in rows)


def summary(outcomes: Mapping[str, Outcome], chosen_count: int, seconds: float) -> str:
    names = {kind: [name for name, outcome in outcomes.items() if outcome is kind] for kind in Outcome}
    text = f"test-all: {len(names[Outcome.PASSED])} steps passed, {len(names[Outcome.FAILED])} failed"
    if names[Outcome.FAILED]:
        text += f": {' '.join(names[Outcome.FAILED])}"
    for kind in (Outcome.SKIPPED, Outcome.PARTLY_SKIPPED):
        if names[kind]:
            text += f", {len(names[kind])} {kind}"
    if chosen_count > len(outcomes):
        text += f", {chosen_count - len(outcomes)} not run"
    return f"{text}, in {seconds:.0f} s"
