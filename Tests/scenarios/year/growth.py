"""Judges which figures of a node still grow at the end of a run. Pure."""

from collections.abc import Mapping, Sequence
from statistics import quantiles

MIB = 1 << 20
FEWEST_SAMPLES = 12
# By a figure's name, or else by its first word.
ALLOWED_RISE = {
    "memory": 4 * MIB,
    "disk": MIB,
    "files": 10,
    "descriptors": 6,
    "objects": 6,
    # Connections between nodes come and go.
    "descriptors swarmd": 11,
    # One segment of the log.
    "disk raft": 9 * MIB,
    # What the collector frees in one pass: 5 % of the disk.
    "disk images": 26 * MIB,
    "files images": 260,
    "objects images": 26,
    # One task of the crash loop.
    "files tasks": 30,
}


def rise(values: Sequence[float]) -> float:
    """How far the last third lies above the middle third. The first third is for caches and histories to fill.

    A leak lifts the low and the high values alike. Spikes do not, nor do the teeth of a figure that is collected from
    time to time. So the least rise among the quartiles counts.
    """
    if len(values) < FEWEST_SAMPLES:
        raise ValueError(f"{len(values)} samples cannot show growth: take at least {FEWEST_SAMPLES}")
    third = len(values) // 3
    middle, last = quantiles(values[-2 * third : -third]), quantiles(values[-third:])
    return min(after - before for before, after in zip(middle, last, strict=True))


def growing(samples: Sequence[Mapping[str, int]]) -> dict[str, float]:
    """The figures that rise by more than is allowed. A figure is zero in a sample that lacks it."""
    names = sorted({name for sample in samples for name in sample})
    rises = {name: rise([sample.get(name, 0) for sample in samples]) for name in names}
    return {name: by for name, by in rises.items() if by > ALLOWED_RISE.get(name, ALLOWED_RISE[name.split()[0]])}
