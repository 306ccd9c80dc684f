"""Lets a benchmark measure an earlier release as one more peer, in the same run.

BASELINE is a release's version or commit, a folder with swarmd, swarmctl and container-init, or `none`. The default is
the release with the highest version. PEERS=0 leaves out the peers of newest.py.
"""
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NoReturn, TypeVar

from cluster import Lab, table
from harness.releases import PROGRAMS, UNPACKED, find

ROOT = Path(__file__).resolve().parents[2]
BASELINE = os.environ.get("BASELINE", "")
PEERS = os.environ.get("PEERS") or "1"
WITH_PEERS = PEERS == "1"

Item = TypeVar("Item")
Figures = dict[str, Any]


@dataclass(frozen=True)
class Side:
    """Today's programs, or those of a release."""

    programs: str
    # Empty for today's programs.
    release: str = ""

    def label(self, name: str) -> str:
        """Names a figure of this side. `compare` pairs figures by these names."""
        return f"{name} of {self.release}" if self.release else name

    def file(self, name: str) -> str:
        """Names a file, folder or cgroup, so that both sides can run at once."""
        return f"{name}-old" if self.release else name

    def prefix(self, prefix: str) -> str:
        """Returns the first three numbers of the addresses in this side's lab."""
        head, last = prefix.rsplit(".", 1)
        return f"{head}.{int(last) + 10}" if self.release else prefix

    def lab(self, folder: str = "/run/swarm-bench", prefix: str = "10.213.48", **options: Any) -> Lab:
        return Lab(self.programs, folder=self.file(folder), prefix=self.prefix(prefix), **options)


def fail(message: str) -> NoReturn:
    sys.exit(f"{Path(sys.argv[0]).name}: {message}")


def find_release() -> Side | None:
    if BASELINE == "none":
        return None
    if not (folder := find(BASELINE)):
        print("skipped: the comparison with a release: make old-releases", file=sys.stderr)
        return None
    return Side(str(folder), folder.name if folder.parent == UNPACKED else "baseline")


def check_peers(are_optional: bool) -> None:
    if PEERS not in ("0", "1"):
        fail(f"PEERS is 0 or 1, not {PEERS}")
    if not WITH_PEERS and not are_optional:
        fail("PEERS=0 is only for the benchmarks api, build, everyday, pull, raft, run and wide")


def as_installed(programs: Path) -> Path:
    """Returns a folder with stripped copies, as releases have. The linker's files start some milliseconds slower."""
    folder = ROOT / ".build/stripped"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for name in PROGRAMS:
        if subprocess.run(["strip", "--strip-all", "-o", folder / name, programs / name], check=False).returncode != 0:
            fail(f"cannot strip {programs / name}: make build")
    for tool in programs.glob("*-bench"):
        (folder / tool.name).symlink_to(tool)
    return folder


def find_sides(optional_peers: bool = False) -> list[Side]:
    """Returns today's programs, from the command line, and then the release's, if there is one."""
    check_peers(optional_peers)
    release = find_release()
    today = Path(sys.argv[1]).resolve()
    return [Side(str(as_installed(today))), release] if release else [Side(str(today))]


def refuse_baseline() -> None:
    """For benchmarks that measure a tool, which releases do not contain."""
    check_peers(are_optional=False)
    if BASELINE not in ("", "none"):
        fail("this benchmark starts none of a release's programs, so it takes no BASELINE")


def in_order(items: Iterable[Item], number: int) -> list[Item]:
    """Reverses the order in every other round, so that no side always runs first."""
    return list(items)[::-1 if number % 2 else 1]


def compare(sides: list[Side], figures: dict[str, float]) -> Figures:
    """Prints the figures that both sides have, named by `Side.label`. Returns them for the last line of JSON."""
    if len(sides) == 1:
        return {}
    old = sides[1]
    pairs = {name: (value, figures[old.label(name)]) for name, value in figures.items() if old.label(name) in figures}
    print()
    table([("", "today", old.release, "change")] + [
        (name, f"{round(now, 3):,}", f"{round(then, 3):,}", f"{100 * (now / then - 1):+.1f} %" if then else "")
        for name, (now, then) in pairs.items()])
    return {"baseline": {"name": old.release, "figures": {
        name: {"today": round(now, 3), "release": round(then, 3)} for name, (now, then) in pairs.items()}}}


def numbers(figures: Figures, path: str = "") -> dict[str, float]:
    """Flattens nested figures, and drops lists and texts."""
    found: dict[str, float] = {}
    for name, value in figures.items():
        if isinstance(value, dict):
            found |= numbers(value, f"{path}{name}: ")
        elif isinstance(value, int | float):
            found[path + name] = value
    return found


def in_sequence(measure: Callable[[str], Figures]) -> Figures:
    """Runs a whole benchmark once for each side, for those whose cluster needs the machine to itself.

    `measure` takes the folder of the programs, and prints and returns its figures. The result is today's figures.
    """
    sides = find_sides()
    results = []
    for side in sides:
        if side.release:
            print(f"\nThe same with {side.release}:", flush=True)
        results.append(measure(side.programs))
    figures = {
        side.label(name): value
        for side, result in zip(sides, results, strict=True) for name, value in numbers(result).items()}
    if comparison := compare(sides, figures):
        print(json.dumps(results[0] | comparison))
    return results[0]
