"""Chooses the combinations of settings, from a seed."""
import itertools
import os
import random
from dataclasses import dataclass

from setting import Mode, Trait
from settings import SETTINGS

# Each case is the best of so many random ones.
CANDIDATES = 20

# Nearly every random service has a setting under which updates may lose requests. The cases at these positions have
# none: a replicated one among the first five, then one of each mode that serves.
LOSSLESS_POSITIONS = (1, 5, 6, 7)
LOSSY = Trait.ONE_PER_NODE | Trait.ONE_TASK | Trait.ALL_AT_ONCE | Trait.LOCAL_PORTS | Trait.NAMELESS

Pair = frozenset[str]


@dataclass(frozen=True)
class Case:
    """One service: a mode, and settings in the order of the table."""

    mode: Mode
    names: tuple[str, ...]

    @classmethod
    def of(cls, mode: Mode, names: set[str]) -> "Case":
        """Adds the settings that these need."""
        while needed := {other for name in names for other in SETTINGS[name].needs.split()} - names:
            names = names | needed
        return cls(mode, tuple(name for name in SETTINGS if name in names))

    @classmethod
    def parse(cls, text: str) -> "Case":
        mode, _, names = text.partition(":")
        wanted = set(filter(None, names.split(",")))
        if unknown := wanted - set(SETTINGS):
            raise ValueError(f"no such settings: {', '.join(sorted(unknown))}")
        return cls.of(Mode(mode), wanted)

    def __str__(self) -> str:
        return f"{self.mode.value}:{','.join(self.names)}"

    @property
    def is_valid(self) -> bool:
        rows = [SETTINGS[name] for name in self.names]
        return all(self.mode in row.modes for row in rows) and not any(
            first.conflicts(second) for first, second in itertools.combinations(rows, 2))

    @property
    def is_all_in_file(self) -> bool:
        return not any(SETTINGS[name].spec for name in self.names)

    def lossless(self) -> "Case":
        """The most similar case that is reached in all ways, and whose updates must lose no request."""
        added = {"port", "route"}
        kept = {
            name for name in self.names
            if not SETTINGS[name].traits & LOSSY and name != "canary" and Case.of(self.mode, added | {name}).is_valid}
        return Case.of(self.mode, added | kept)

    @property
    def pairs(self) -> set[Pair]:
        return {frozenset(pair) for pair in itertools.combinations([self.mode.value, *self.names], 2)}


# Most of a seed's services have settings that limit what the manual promises, such as `disconnect`. These have none.
PLAIN_CASES = [
    Case.parse("single:volume,port,route,constraint,no-backup"),
    Case.parse("replicated:volume-options,port,healthcheck,constraint,expose"),
    Case.parse("replicated:https,port,healthcheck,constraint"),
    Case.parse("replicated-job:schedule,environment,no-defaults"),
]


def unavailable() -> list[str]:
    """The settings that this machine's kernel does not have."""
    return [name for name, row in SETTINGS.items() if row.requires and not any(map(os.path.exists, row.requires))]


def all_pairs(seed: int, limit: int | None = None) -> list[Case]:
    """Returns cases in which each setting meets every mode and every other setting that it can.

    The modes take turns, so the first five cases have all of them.
    """
    chance = random.Random(seed)
    # A schedule would keep nearly all jobs from running at their changes, so it has a plain case instead.
    names = [name for name in SETTINGS if name not in unavailable() and Trait.SCHEDULED not in SETTINGS[name].traits]
    # So has the label that matters only with a recovery kit, which the matrix does not make.
    names.remove("no-backup")
    # So have the keys that leave a lone service's spec as it is.
    names = [name for name in names if name not in ("expose", "no-defaults")]
    # So has TLS to the tasks, which would replace the usual protocol in most cases with a route.
    names.remove("https")
    smallest = [
        case for mode in Mode for pair in itertools.combinations_with_replacement(names, 2)
        if (case := Case.of(mode, set(pair))).is_valid]
    missing = set().union(*(case.pairs for case in smallest))
    cases: list[Case] = []
    for mode in itertools.cycle(Mode):
        smallest = [case for case in smallest if case.pairs & missing]
        if not smallest or len(cases) == limit:
            break
        if starts := [case for case in smallest if case.mode == mode]:
            # Every other case has only settings of compose files, so that all its updates are deployments.
            in_file = [case for case in starts if case.is_all_in_file] if len(cases) % 2 else []
            allowed = [name for name in names if not (in_file and SETTINGS[name].spec)]
            grown = [grow(chance.choice(in_file or starts), allowed, chance) for _ in range(CANDIDATES)]
            if len(cases) in LOSSLESS_POSITIONS:
                grown = [case.lossless() for case in grown]
            cases.append(max(grown, key=lambda case: len(case.pairs & missing)))
            missing -= cases[-1].pairs
    return cases


def grow(case: Case, names: list[str], chance: random.Random) -> Case:
    """Adds most of the settings that fit. Some are left out, since one setting can hide another's fault."""
    chosen = set(case.names)
    for name in chance.sample(names, len(names) * 9 // 10):
        added = [SETTINGS[other] for other in Case.of(case.mode, {name}).names]
        if all(case.mode in row.modes and not any(row.conflicts(SETTINGS[old]) for old in chosen) for row in added):
            chosen |= {row.name for row in added}
    return Case.of(case.mode, chosen)
