#!/usr/bin/env python3
"""Checks that the simulator finds each deliberate bug, all in one build.

A bug's recorded seed runs first, then the seeds of its kind. A seed counts if a checker says what the table expects,
and the seed passes without the bug: a checker that rejects everything would find every bug. A crash does not count.
A bug with a script of its name runs that instead of random faults.
SIMULATOR names a program that was built with -DMUTANTS, instead of building one.
"""
import argparse
import os
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
TABLE = ROOT / "Tests/Unit/Tools/SimulationTests/testdata/mutants.txt"
SCRIPTS = TABLE.parent / "scripts"
BUILD = ROOT / ".build/mutants"
# A search tries the seeds of one kind up to this one.
LAST_SEED = 6000
# A bug may keep a run from ending.
RUN_TIMEOUT_SECONDS = 120
USAGE_ERROR = 64


@dataclass(frozen=True)
class Mutant:
    name: str
    kind: str
    seed: int
    finding: str

    @property
    def script_options(self) -> list[str]:
        script: Path = SCRIPTS / f"{self.name}.txt"
        return ["--script", str(script)] if script.exists() else []


def read_table() -> list[Mutant]:
    """Ends the program unless the table and the sources have the same bugs."""
    rows = [line.split(maxsplit=3) for line in TABLE.read_text().splitlines() if not line.startswith("#")]
    mutants = [Mutant(name, kind, int(seed), finding) for name, kind, seed, finding in rows]
    built_in = {
        name for path in (ROOT / "Sources").rglob("*.swift")
        for name in re.findall(r'isMutant\(\s*"([^"]*)"', path.read_text())}
    if odd := built_in ^ {mutant.name for mutant in mutants}:
        sys.exit(f"these bugs need both a line in {TABLE} and an `isMutant` in Sources: {', '.join(sorted(odd))}")
    if odd := {path.stem for path in SCRIPTS.iterdir()} - built_in:
        sys.exit(f"these scripts in {SCRIPTS} belong to no bug: {', '.join(sorted(odd))}")
    return mutants


def build() -> str:
    command = ["swift", "build", "-c", "release", "--scratch-path", str(BUILD), "--product", "simulator",
               "-debug-info-format", "none", "-Xswiftc", "-DMUTANTS"]
    if subprocess.run(command, cwd=ROOT, env={**os.environ, "CORE_ONLY": "1"}, check=False).returncode:
        sys.exit("the simulator with the mutants does not build")
    return str(BUILD / "release/simulator")


class Simulator:
    def __init__(self, program: str) -> None:
        self.program = program
        self.seeds: dict[str, list[int]] = {}
        for line in subprocess.check_output([program, "--kinds", str(LAST_SEED)], text=True).splitlines():
            seed, kind = line.split()
            self.seeds.setdefault(kind, []).append(int(seed))

    def run(self, seed: int, *options: str) -> str | None:
        """Returns None if the seed passes, or else how it fails."""
        # Invariants are off, because the checkers have to find the bugs.
        env = {**os.environ, "SWARM_CHECK_INVARIANTS": "0", "SWIFT_BACKTRACE": "enable=no"}
        try:
            result = subprocess.run([self.program, str(seed), *options], env=env, capture_output=True, text=True,
                                    timeout=RUN_TIMEOUT_SECONDS, check=False)
        except subprocess.TimeoutExpired:
            return "the run does not end"
        if result.returncode == USAGE_ERROR:
            sys.exit(result.stdout.splitlines()[0])
        if result.returncode == 0:
            return None
        verdict = re.search(r"^(safety|liveness): .*", result.stdout, re.MULTILINE)
        return verdict[0] if verdict else "the program crashes"

    def search(self, mutant: Mutant) -> int | None:
        """Prints the outcome, and returns the seed that finds the bug."""
        began = time.monotonic()
        seeds = dict.fromkeys([mutant.seed, *self.seeds[mutant.kind]])
        found, text = None, f"NOT FOUND in {len(seeds)} seeds"
        for seed in seeds:
            failure = self.run(seed, "--mutant", mutant.name, *mutant.script_options) or ""
            if not re.match(f"(safety|liveness): .*({mutant.finding})", failure):
                continue
            if without := self.run(seed, *mutant.script_options):
                text = f"seed {seed} FAILS WITHOUT THE BUG: {without}"
            else:
                found, text = seed, failure
            break
        seconds = time.monotonic() - began
        print(f"{mutant.name:30} {found or '-':>5} {seconds:6.1f} s  {text[:160]}\n", end="", flush=True)
        return found


def record(seeds: dict[str, int]) -> None:
    text = TABLE.read_text()
    for name, seed in seeds.items():
        text = re.sub(rf"^({name} \w+) \d+", rf"\1 {seed}", text, flags=re.MULTILINE)
    TABLE.write_text(text)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="only these bugs")
    parser.add_argument("--record", action="store_true", help="write the seeds that a search has found to the table")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)), help="searches at a time")
    options = parser.parse_args()
    mutants = [mutant for mutant in read_table() if mutant.name in options.names or not options.names]
    if unknown := set(options.names) - {mutant.name for mutant in mutants}:
        parser.error(f"{TABLE} has no {', '.join(sorted(unknown))}")
    simulator = Simulator(os.environ.get("SIMULATOR") or build())
    if unknown := {mutant.kind for mutant in mutants} - set(simulator.seeds):
        sys.exit(f"{TABLE}: there is no kind {', '.join(sorted(unknown))}, only {', '.join(simulator.seeds)}")
    began = time.monotonic()
    with ThreadPoolExecutor(options.jobs) as pool:
        seeds = list(pool.map(simulator.search, mutants))
    shifted = {mutant.name: seed for mutant, seed in zip(mutants, seeds, strict=True) if seed and seed != mutant.seed}
    if options.record:
        record(shifted)
    elif shifted:
        print(f"{len(shifted)} bugs needed a search: `make simulate-mutants MUTANTS=--record` keeps their new seeds")
    missed = seeds.count(None)
    print(f"{time.monotonic() - began:.0f} s after the build\n{len(seeds) - missed} passed, {missed} failed")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
