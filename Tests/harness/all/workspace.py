"""The copy of a checkout and its programs, in which the pieces run."""

import os
import shutil
import subprocess
from pathlib import Path

# The downloads of `make test-deps` and the results of `make old-releases`, in .build.
DOWNLOADS = ("docker-clients", "docker-29", "compose-5", "databases", "xterm", "cgroup2/kernel", "release-archives")


def remove(*paths: Path) -> None:
    subprocess.run(["rm", "-rf", "--one-file-system", "--", *paths], check=True, start_new_session=True)


def git(folder: Path, *arguments: str | Path) -> str:
    return os.fsdecode(subprocess.check_output(["git", "-C", folder, *arguments])).rstrip("\n")


def copy_sources(checkout: Path, copy: Path) -> str:
    """Returns the commit, followed by `+` if files differ from it. The copy's .build keeps its downloads."""
    copy.mkdir(parents=True, exist_ok=True)
    clone, shared = copy.with_name("clone"), copy.with_name("shared")
    remove(clone, shared, *(path for path in copy.iterdir() if path.name != ".build"))
    shared.symlink_to(checkout.with_name("shared"))
    # Some pieces clone the project, so the copy has a repository of its own.
    git(checkout, "clone", "--quiet", "--no-checkout", ".", clone)
    (clone / ".git").rename(copy / ".git")
    clone.rmdir()
    for name in set(git(checkout, "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")):
        if (checkout / name).is_file() or (checkout / name).is_symlink():
            (copy / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(checkout / name, copy / name, follow_symlinks=False)
    git(copy, "read-tree", "HEAD")
    git(copy, "add", "--all")
    return git(copy, "rev-parse", "--short=8", "HEAD") + ("+" if git(copy, "status", "--porcelain") else "")


def copy_downloads(checkout: Path, copy: Path) -> None:
    for name in DOWNLOADS:
        source, target = checkout / ".build" / name, copy / ".build" / name
        remove(target)
        if source.is_dir():
            shutil.copytree(source, target, symlinks=True)


def copy_programs(folders: list[Path], copy: Path) -> None:
    """Copies programs, test bundles and their resources. Of two with one name, the first folder's counts."""
    release, test = copy / ".build/release", copy / ".build/test"
    remove(release, test)
    release.mkdir(parents=True)
    test.symlink_to(release.name)
    for name, path in {path.name: path for folder in reversed(folders) for path in folder.glob("*")}.items():
        if path.suffix == ".resources":
            shutil.copytree(path, release / name)
        elif path.is_file() and os.access(path, os.X_OK):
            shutil.copy(path, release / name)
