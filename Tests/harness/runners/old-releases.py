#!/usr/bin/python3 -B
"""Builds releases of Tests/releases.txt from git's history, unless their programs are there already."""

import argparse
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2]))

from harness import ROOT
from harness.releases import ARCHIVE, BUILT, LAST, LISTED, PROGRAMS, Release, archives


def build(release: Release) -> None:
    """A failed or interrupted build keeps its objects for the next attempt."""
    if subprocess.run(["git", "-C", ROOT, "cat-file", "-e", release.commit], capture_output=True).returncode:
        sys.exit(f"this clone lacks {release.commit}, the commit of {release.version}: git fetch --unshallow")
    source = ROOT / ".build/release-sources" / release.commit
    if not source.exists():
        subprocess.check_call(["git", "clone", "--quiet", "--no-checkout", ROOT, source])
    subprocess.check_call(["git", "-C", source, "checkout", "--quiet", "--force", "--detach", release.commit])
    # In the shared mirror, the release would replace today's objects.
    environment = os.environ | {"BUILD_CACHE": ".build", "MAKEFLAGS": ""}
    subprocess.check_call(["make", "deps", "build"], cwd=source, env=environment)
    for name in PROGRAMS:
        subprocess.check_call(["strip", "--strip-all", "-o", name, f".build/release/{name}"], cwd=source)
    subprocess.check_call(["tar", "-cJf", ARCHIVE, *PROGRAMS], cwd=source)
    (BUILT / release.commit).mkdir(parents=True, exist_ok=True)
    (source / ARCHIVE).rename(BUILT / release.commit / ARCHIVE)
    shutil.rmtree(source)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("versions", nargs="*", help="by default, the last one")
    parser.add_argument("--missing", action="store_true", help="name those that are missing, and build nothing")
    options = parser.parse_args()
    known = {release.version: release for release in LISTED}
    if unknown := [name for name in options.versions if name not in known]:
        parser.error(f"there is no release {unknown[0]}, only {', '.join(known)}")
    for name in options.versions or [LAST.version]:
        is_missing = known[name].commit not in archives()
        if not options.missing:
            if is_missing:
                build(known[name])
            print(f"{name}: {archives()[known[name].commit]}", flush=True)
        elif is_missing:
            print(f"skipped: the tests with the release {name}: make old-releases")


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"cannot build the release: {error} Mend the cause and repeat the command, which then continues.")
