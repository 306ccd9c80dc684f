"""The programs of earlier releases, which are kept beside the project."""

import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from .lab import ROOT

RELEASED = ROOT.parent / "shared/released"
# The lab's tests unpack to the same place.
UNPACKED = ROOT / ".build/released"
ARCHIVE = "programs.tar.xz"
PROGRAMS = ("swarmd", "swarmctl", "container-init")


def archives() -> dict[str, Path]:
    """Maps each commit to its COMMIT/programs.tar.xz or COMMIT.tar.xz."""
    loose = {path.name.removesuffix(".tar.xz"): path for path in RELEASED.glob("*.tar.xz")}
    return loose | {path.parent.name: path for path in RELEASED.glob(f"*/{ARCHIVE}")}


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
    """Empty for the first release, which has no `--version`."""
    answer = subprocess.run([unpack(commit) / "swarmd", "--version"], capture_output=True, text=True, check=False)
    if answer.returncode not in (0, os.EX_USAGE):
        sys.exit(f"swarmd of {commit} does not run: {answer.stderr.strip()}")
    return [int(number) for number in re.findall(r"\d+", answer.stdout)]


def find(name: str) -> Path | None:
    """Takes a release's commit or archive, or a folder of programs. Without a name, returns the last release if any."""
    known = archives()
    if not name:
        return unpack(max(sorted(known), key=version)) if known else None
    for commit, archive in known.items():
        if name in (commit, f"{commit}.tar.xz") or Path(name).resolve() == archive.resolve():
            return unpack(commit)
    if missing := [program for program in PROGRAMS if not os.access(Path(name, program), os.X_OK)]:
        sys.exit(
            f"BASELINE={name} is neither a release in {RELEASED} ({', '.join(sorted(known)) or 'it has none'}), "
            f"nor a folder with {', '.join(missing)}"
        )
    return Path(name).absolute()
