#!/usr/bin/python3
"""Runs the pieces of `make test-all` on a copy of the checkout, those with the oldest results first. Needs root.

The last line begins with "test-all: N steps passed, N failed". Exits with 1 if a piece of this run failed, and with 2
if the pieces could not be run. See docs/development/testing.md.
"""

import argparse
import contextlib
import fcntl
import math
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import planner
import sandbox
import workspace
from pieces import all_pieces
from planner import Outcome, Piece, Refusal, Result
from records import Records

ROOT = Path(__file__).resolve().parents[3]
INSTALLED_PROGRAMS = frozenset({"swarmd", "swarmctl", "container-init"})
# Variables by which the user may name a folder for the benchmarks.
FOLDER_VARIABLES = ("BASELINE", "FOLDER")
PIECE_TIMEOUT_SECONDS = 5400
SHOWN_FAILURE_LINES = 20
SHOWN_LINE_CHARACTERS = 1000


class Interrupted(Exception):
    pass


class Signals:
    """Notes a signal without raising, so that no signal can cut a cleanup short."""

    def __init__(self) -> None:
        self.received = 0
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            # nohup keeps its effect.
            if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:
                signal.signal(number, self.note)

    def note(self, number: int, _frame: object) -> None:
        self.received = number

    def check(self) -> None:
        if self.received:
            raise Interrupted


def say(text: str) -> None:
    print(text, flush=True)


class Run:
    def __init__(self, records: Records, copy: Path, pieces: list[Piece], signals: Signals) -> None:
        self.records, self.copy, self.signals = records, copy, signals
        self.results = records.read(pieces)
        self.outcomes: dict[str, Outcome] = {}
        self.remarks: dict[str, str] = {}
        self.installed: set[str] = set()

    def call(self, folder: Path, *command: str) -> None:
        """Builds or installs. An interrupt reaches the whole process group, as from a terminal."""
        self.signals.check()
        with subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL, start_new_session=True) as process:
            while process.poll() is None:
                if self.signals.received:
                    os.killpg(process.pid, signal.SIGINT)
                    raise Interrupted
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(sandbox.POLL_INTERVAL_SECONDS)
        if process.returncode != 0:
            raise subprocess.CalledProcessError(process.returncode, " ".join(command))

    def build(self, products: set[str]) -> None:
        self.call(ROOT, "make", "build")
        for product in sorted(products):
            if product.endswith(".xctest"):
                self.call(ROOT, "Tests/harness/runners/build-tests.sh", product.removesuffix(".xctest"))
            else:
                self.call(ROOT, "deploy/build/build.sh", "--product", product)

    def runnable(self, pieces: list[Piece], products: set[str]) -> list[Piece]:
        for piece in pieces:
            if missing := piece.products - products:
                self.remarks[piece.name] = f"needs {' '.join(sorted(missing))}"
        return [piece for piece in pieces if piece.products <= products]

    def run(self, chosen: list[Piece], seconds: float, programs: list[Path]) -> None:
        if programs:
            products = {path.name for folder in programs for path in folder.glob("*")}
            if missing := INSTALLED_PROGRAMS - products:
                raise Refusal(f"PROGRAMS has no {', '.join(sorted(missing))}: name a folder such as .build/release")
            chosen = self.runnable(chosen, products)
        self.remarks |= {piece.name: "no time" for piece in chosen}
        if not (planned := planner.plan(chosen, self.results, seconds)):
            return
        say(f"planned: {' '.join(piece.name for piece in planned)}")
        if not programs:
            products = {product for piece in planned for product in piece.products}
            self.build(products)
            # Other bundles and tools in the checkout may be of an older commit.
            chosen = self.runnable(chosen, products)
        commit = workspace.copy_sources(ROOT, self.copy) + ("*" if programs else "")
        workspace.copy_programs(programs or [ROOT / ".build/release", ROOT / ".build/test"], self.copy)
        workspace.copy_downloads(ROOT, self.copy)
        say(f"testing {commit} in {self.copy}; the checkout is free now")
        self.install(planned)
        deadline = time.monotonic() + seconds
        # Plan again after each piece, which may have taken more or less time than expected.
        while planned:
            piece = planned[0]
            self.install([piece])
            self.run_piece(piece, commit)
            chosen = [other for other in chosen if other != piece]
            planned = planner.plan(chosen, self.results, deadline - time.monotonic())

    def install(self, pieces: list[Piece]) -> None:
        if targets := {target for piece in pieces for target in piece.dependencies} - self.installed:
            self.call(self.copy, "make", *sorted(targets))
            self.installed |= targets

    def run_piece(self, piece: Piece, commit: str) -> None:
        self.signals.check()
        log, start = self.records.current_log, time.monotonic()
        say(f"{piece.name} runs for about {planner.expected_seconds(piece, self.results)} s, with its output in {log}")

        def must_stop() -> bool:
            return bool(self.signals.received) or time.monotonic() - start > PIECE_TIMEOUT_SECONDS

        inputs = [self.copy.with_name("shared")]
        inputs += [self.copy / os.environ[name] for name in FOLDER_VARIABLES if name in os.environ]
        status = sandbox.run(piece.command, self.copy, log, inputs, must_stop)
        if status != 0:
            self.signals.check()
        if status is None:
            with log.open("a") as file:
                print(f"test-all: ended at the limit of {PIECE_TIMEOUT_SECONDS} s", file=file)
        lines = [line[:SHOWN_LINE_CHARACTERS] for line in log.read_text(errors="replace").splitlines()] or [""]
        result = Result(planner.outcome_of(status, lines), commit, round(time.monotonic() - start), time.time())
        self.records.write(piece, result)
        self.results[piece.name], self.outcomes[piece.name], self.remarks[piece.name] = result, result.outcome, "ran"
        if result.outcome is Outcome.FAILED:
            say(f"{piece.name} FAILED after {result.seconds} s; {self.records.file(piece, 'log')} ends with:")
            say("\n".join(lines[-SHOWN_FAILURE_LINES:]))
        else:
            notes = [line for line in lines[:-1] if "skipped: " in line or "known fault: " in line]
            say("\n".join([f"{piece.name} {result.outcome} in {result.seconds} s: {lines[-1]}", *notes]))


def minutes(text: str) -> float:
    if not float(text) >= 0:
        raise ValueError(text)
    return float(text)


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("steps", nargs="*", metavar="STEP", help="these steps or pieces only")
    parser.add_argument("--minutes", type=minutes, default=math.inf, help="time for the pieces; 0 prints the results")
    parser.add_argument("--programs", type=Path, action="append", default=[], metavar="FOLDER", help="build nothing")
    return parser.parse_args()


def prepare_environment() -> None:
    # make passes its variables on, and PROGRAMS would lead the scripts out of the copy.
    for name in ("PROGRAMS", "STEPS", "MINUTES", "MAKEFLAGS", "MFLAGS", "MAKELEVEL", "MAKEOVERRIDES"):
        os.environ.pop(name, None)
    for name in FOLDER_VARIABLES:
        if os.path.isdir(os.environ.get(name, "")):
            os.environ[name] = os.path.abspath(os.environ[name])


def main(signals: Signals) -> int:
    options, start = arguments(), time.monotonic()
    if os.geteuid() != 0:
        raise Refusal("labs need root, who also has the results: sudo make test-all")
    prepare_environment()
    cache = Path(subprocess.check_output([ROOT / "deploy/build/cache-folder.sh"], text=True).rstrip("\n"))
    records = Records(cache / "test-all")
    pieces = all_pieces(ROOT)
    chosen = planner.select(pieces, options.steps)
    if options.minutes == 0:
        say(planner.table(pieces, records.read(pieces), {}))
        return 0
    records.folder.mkdir(exist_ok=True)
    with (records.folder / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Refusal("another run is under way, whose labs have the same names: wait for it, or end it") from None
        run = Run(records, records.folder / "copy/project", pieces, signals)
        try:
            run.run(chosen, 60 * options.minutes, options.programs)
        except Interrupted:
            run.remarks |= {piece.name: "interrupted" for piece in chosen if piece.name not in run.outcomes}
    say(planner.table(pieces, run.results, run.remarks))
    is_incomplete = len(run.outcomes) < (len(chosen) if options.minutes == math.inf else 1)
    if is_incomplete and not signals.received:
        say("the last column says why pieces did not run: raise MINUTES, or change STEPS or PROGRAMS")
    say(planner.summary(run.outcomes, len(chosen), time.monotonic() - start))
    return 1 if Outcome.FAILED in run.outcomes.values() else 2 if is_incomplete else 0


if __name__ == "__main__":
    interrupts, code = Signals(), 2
    try:
        code = main(interrupts)
    except (Refusal, OSError, subprocess.CalledProcessError) as error:
        print(f"test-all: {error}", file=sys.stderr)
    sys.exit(128 + interrupts.received if interrupts.received else code)
