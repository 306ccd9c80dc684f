"""The programs of earlier releases, which Tests/releases.txt lists. Only `make old-releases` builds them."""

import os
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from .case import slow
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


def version(commit: str) -> list[int]:
    return [int(number) for release in LISTED if release.commit == commit for number in release.version.split(".")]


def programs(version: str) -> Path:
    """The folder of a release's programs. Skips the test, or from `setUpClass` its class, if they are not built."""
    commit = {release.version: release.commit for release in LISTED}[version]
    if commit not in archives():
        raise unittest.SkipTest(f"it needs `make old-releases VERSIONS={version}`")
    return unpack(commit)


def find(name: str) -> Path | None:
    """Takes a release's version, commit or archive, or a folder of programs. The default is the last release."""
    known = archives()
    if not name:
        return unpack(max(sorted(known), key=version)) if known else None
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


def each(since: str = "0", older_are_slow: bool = False) -> Callable[[type], None]:
    """Replaces a class by a subclass for each release, such as `Name_0_7_0` with the `version` "0.7.0".

    An optional release has one only if it is built. With `older_are_slow`, only the last one runs for each change.
    """

    def replace(template: type) -> None:
        for release in LISTED:
            is_meant = version(release.commit) >= [int(number) for number in since.split(".")]
            if is_meant and (not release.is_optional or release.commit in archives()):
                name = f"{template.__name__}_{release.version.replace('.', '_')}"
                case = type(name, (template,), {"version": release.version, "__module__": template.__module__})
                is_slow = older_are_slow and release != LISTED[-1]
                setattr(sys.modules[template.__module__], name, slow(case) if is_slow else case)

    return replace
