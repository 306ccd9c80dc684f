"""Seeded spellings of paths, and what programs may make of them."""

import itertools
import posixpath
import random
import re
from collections.abc import Callable
from urllib.parse import unquote

SLASHES = ["/"] * 6 + ["//", "%2f", "%5C", "\\", "%252f"]
NAMES = [
    "admin",
    "admin",
    "files",
    "files",
    "secret",
    "secret",
    "api",
    "x",
    "",
    ".",
    "..",
    "ADMIN",
    "%61dmin",
    "%2561dmin",
]
NAMES += ["%2e", "%252e", ".%252e", "%252e%252e", "Secret"]
SUFFIXES = [""] * 10 + [";", ";x", "%3Bx", "%253bx", "%20", "%09", "%23x", "%3f", "%253f"]
# A program takes some of these steps, in this order.
STEPS: list[Callable[[str], str]] = [
    lambda path: re.sub(";[^/]*", "", path),
    unquote,
    lambda path: re.sub(";[^/]*", "", path),
    unquote,
    lambda path: re.sub(r"[?#].*", "", path),
    lambda path: re.sub(r"\s", "", path),
    lambda path: path.replace("\\", "/"),
    lambda path: re.sub(";[^/]*", "", path),
    lambda path: posixpath.normpath(re.sub("/+", "/", path)),
]


def spelling(rng: random.Random) -> str:
    parts = (rng.choice(kind) for _ in range(rng.randint(1, 4)) for kind in (SLASHES, NAMES, SUFFIXES))
    return "/" + "".join(itertools.islice(parts, 1, None))


def readings(path: str) -> set[str]:
    """Each in lower case, with a final slash."""
    found = {path}
    for step in STEPS:
        found |= set(map(step, found))
    return {reading.lower() + "/" for reading in found}
