"""The programs of earlier releases, which Tests/releases.txt lists. Only `make old-releases` builds them."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import NamedTuple

from .lab import ROOT

BUILT = ROOT / ".build/release-archives"
# A cache with the same layout, which several checkouts can share.
RELEASED = ROOT.parent / "shared/released"
UNPACKED = ROOT / ".build/released"
ARCHIVE = "programs.tar.xz"
PROGRAMS = ("swarmd", "swarmctl", "container-init")


class Release(NamedTuple):
    version: str
    commit: str
    is_optional: bool


LISTED = [
    Release(words[0], words[1], "optional" in words)
    for line in (ROOT / "Tests/releases.txt").read_text().splitlines()
    if (words := line.partition("#")[0].split())
]
LAST = LISTED[-1]


def archives() -> dict[str, Path]:
    """Maps the commit of each release that is built or cached to its archive."""
    return {
        release.commit: path
        for release in LISTED
        for path in (RELEASED / f"{release.commit}.tar.xz", *(f / release.commit / ARCHIVE for f in (RELEASED, BUILT)))
        if path.exists()
    }


def unpack(commit: str) -> Path:
    folder = UNPACKED / commit
    if not folder.exists():
        UNPACKED.mkdir(parents=True, exist_ok=True)
        # Rename the folder once it is complete, since a test may unpack concurrently.
        with tempfile.TemporaryDirectory(dir=UNPACKED) as work:
            part = Path(work, commit)
            part.mkdir()
            subprocess.run(["tar", "-xJf", archives()[commit], "-C", part], check=True)
            try:
                part.rename(folder)
            except OSError:
                if not folder.exists():
                    raise
    return folder


def programs(version: str = LAST.version) -> Path:
    """The folder of the last release's programs. Skips the test, or from `setUpClass` its class, if they are not built.

    A test of one release's behaviour names that version, and so fails once a later release is listed.
    """
    if version != LAST.version:
        raise ValueError(f"tests run no release but the last, {LAST.version}: use the fixture of {version}")
    if LAST.commit not in archives():
        raise unittest.SkipTest("it needs `make old-releases`")
    return unpack(LAST.commit)


def find(name: str) -> Path | None:
    """Takes a release's version, commit or archive, or a folder of programs. The default is the last release."""
    known = archives()
    if not name:
        return unpack(LAST.commit) if LAST.commit in known else None
    name = next((release.commit for release in LISTED if release.version == name), name)
    for commit, archive in known.items():
        if name in (commit, f"{commit}.tar.xz") or Path(name).resolve() == archive.resolve():
            return unpack(commit)
    if missing := [program for program in PROGRAMS if not os.access(Path(name, program), os.X_OK)]:
        sys.exit(
            f"BASELINE={name} is neither a release of `make old-releases` ({', '.join(known) or 'none is built'}), "
            f"nor a folder with {', '.join(missing)}"
        )
    return Path(name).absolute()
