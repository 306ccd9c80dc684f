"""Damages the Raft log of a node whose swarmd is down."""

from collections.abc import Callable
from pathlib import Path

from .lab import Lab

BATCH_MARK = b"BTCH"
SECTOR_BYTES = 512
# The remains of a write that a power loss interrupted.
TORN_WRITES = ("sector-missing", "cut-off")


def segments(lab: Lab, node: str) -> list[Path]:
    """The files of the log, oldest first."""
    return sorted(Path(lab.folder, node, "lib/raft").glob("log-*"))


def last_written(data: bytes) -> int:
    """The offset of a segment's last byte before its preallocated space."""
    return len(data.rstrip(b"\0")) - 1


def flip_byte(segment: Path, offset: int) -> None:
    data = bytearray(segment.read_bytes())
    data[offset] ^= 0xFF
    segment.write_bytes(data)


def tear_tail(lab: Lab, node: str, kind: str) -> Callable[[], bool]:
    """Tears the last write in one of the ways of TORN_WRITES. The result tells whether that write is still there."""
    segment = segments(lab, node)[-1]
    data = segment.read_bytes()
    last = last_written(data)
    sector = max(data.rindex(BATCH_MARK), last - last % SECTOR_BYTES)
    torn = {"sector-missing": data[:sector].ljust(len(data), b"\0"), "cut-off": data[: last - 2]}[kind]
    segment.write_bytes(torn)
    end = torn[last - 18 : last + 1]
    return lambda: segment.read_bytes().startswith(end, last - 18)
