#!/usr/bin/env python3
"""Builds this checkout in a mirror that all checkouts share, and copies the results back.

SwiftPM decides what to compile by path and modification time. The mirror has a fixed path, and only files whose
content differs are written to it. So a new checkout compiles only what differs from the machine's last build.
"""
import argparse
import fcntl
import filecmp
import os
import pwd
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LINK = ROOT / ".build/mirror"
INPUTS = ["Package.swift", "Sources", "Tests", "deploy/build"]
# Errors about the build's own files, which no change of the sources causes or mends, and the files to remove for each.
DAMAGE = {
    r"unable to load build file": ".build/**/release.yaml",
    r"Package\.resolved file is corrupted": "Package.resolved",
    r"/ModuleCache/.*\.pcm": ".build/**/release/ModuleCache",
    r"database disk image is malformed|file is not a database": ".build",
    r"malformed (or corrupted|compiled module)|\.o: (file is empty|not an object or archive)": ".build",
}
# SwiftPM itself sometimes crashes in libdispatch, whatever it builds. A compiler's crash gives the status 1.
CRASH_STATUSES = {128 + number for number in (signal.SIGSEGV, signal.SIGBUS, signal.SIGILL, signal.SIGABRT)}
CRASH_RETRIES = 2


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def remove(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def copy_changes(source: Path, target: Path) -> None:
    """Makes target equal to source. Files are replaced by renaming, so running programs and hard links keep theirs."""
    if target.is_symlink() or source.is_dir() != target.is_dir():
        remove(target)
    if source.is_dir():
        target.mkdir(parents=True, exist_ok=True)
        # Editors lock files with dangling links.
        names = {entry.name for entry in source.iterdir() if entry.exists()} - {"__pycache__"}
        for name in set(os.listdir(target)) - names:
            remove(target / name)
        for name in sorted(names):
            copy_changes(source / name, target / name)
    elif not (target.exists() and os.access(source, os.X_OK) == os.access(target, os.X_OK)
              and filecmp.cmp(source, target, shallow=False)):
        partial = target.with_name(f".{target.name}.partial")
        remove(partial)
        shutil.copy(source, partial)
        partial.replace(target)


def become_last_builder() -> None:
    """After `make build`, `sudo make` goes on as that user: it reuses their objects, and leaves no files of root."""
    if os.getuid() != 0 or not LINK.is_symlink() or not LINK.exists():
        return
    owner = LINK.lstat().st_uid
    if owner == 0 or owner != LINK.stat().st_uid:
        return
    try:
        user = pwd.getpwuid(owner)
    except KeyError:
        return
    os.initgroups(user.pw_name, user.pw_gid)
    os.setgid(user.pw_gid)
    os.setuid(owner)
    os.environ.update(HOME=user.pw_dir, USER=user.pw_name, LOGNAME=user.pw_name)
    os.environ.setdefault("BUILD_CACHE", str(LINK.resolve().parent))


class Mirror:
    """The locked mirror. stoppable.py inherits the lock, because it outlives an interrupt of this process."""

    def __init__(self) -> None:
        cache = Path(subprocess.check_output([ROOT / "deploy/build/cache-folder.sh"], text=True).rstrip("\n"))
        self.root = cache / "swarm"
        if (self.root / ".git").exists() or ROOT.is_relative_to(self.root):
            sys.exit(f"{self.root} is a checkout, which the build would overwrite: set BUILD_CACHE to another folder")
        self.lock = os.open(cache / "lock", os.O_RDWR | os.O_CREAT, 0o600)
        try:
            fcntl.flock(self.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            say(f"waiting for the build of {os.pread(self.lock, 4096, 0).decode() or 'another checkout'}")
            fcntl.flock(self.lock, fcntl.LOCK_EX)
        os.ftruncate(self.lock, 0)
        os.write(self.lock, f"{ROOT} (process {os.getpid()})".encode())
        self.stamp = self.root / "toolchain"

    def clear(self) -> None:
        # The stamp goes first, so that the next build finishes an interrupted removal.
        remove(self.stamp)
        remove(self.root)

    def update(self) -> None:
        toolchain = subprocess.check_output(["swift", "-print-target-info"])
        if not self.stamp.is_file() or self.stamp.read_bytes() != toolchain:
            say(f"{self.root} has no objects of this toolchain: compiling everything")
            self.clear()
            self.root.mkdir()
            self.stamp.write_bytes(toolchain)
        for name in INPUTS:
            copy_changes(ROOT / name, self.root / name)
        LINK.parent.mkdir(exist_ok=True)
        if LINK.resolve() != self.root:
            remove(LINK)
            LINK.symlink_to(self.root)

    def compile(self, options: list[str]) -> tuple[int, set[str]]:
        """Returns the exit status, and the damaged files. Messages get the checkout's paths."""
        self.update()
        sources = re.compile(re.escape(f"{self.root}/") + f"(?={'|'.join(map(re.escape, INPUTS))})")
        damaged: set[str] = set()
        command: list[str | Path] = [
            sys.executable, ROOT / "deploy/build/stoppable.py", self.root / "deploy/build/swift-build.sh", *options]
        with subprocess.Popen(command, cwd=self.root, text=True, errors="replace", stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, pass_fds=[self.lock]) as build:
            for line in build.stdout or []:
                damaged.update(files for error, files in DAMAGE.items() if re.search(f"error: .*({error})", line))
                print(sources.sub(lambda _: f"{ROOT}/", line), end="", flush=True)
        return build.returncode, damaged

    def has_changed_dependency(self) -> bool:
        return any(subprocess.run(["git", "-C", folder, "diff", "--quiet", "HEAD"], capture_output=True,
                                  check=False).returncode == 1 for folder in self.root.glob(".build/checkouts/*"))

    def build(self, options: list[str]) -> None:
        status, damaged = self.compile(options)
        for _ in range(CRASH_RETRIES):
            if status in CRASH_STATUSES:
                say("SwiftPM has crashed: building again")
                status, damaged = self.compile(options)
        if status and self.has_changed_dependency():
            damaged.add(".build")
        if status and damaged:
            for path in [path for pattern in damaged for path in self.root.glob(pattern)]:
                say(f"{path} is damaged: building without it")
                remove(path)
            status, _ = self.compile(options)
        if status:
            sys.exit(f"the build failed. If the sources are not the cause, `make clean` removes {self.root}")

    def fetch(self, pattern: str, target: str) -> None:
        results = sorted(self.root.glob(pattern)) or sys.exit(f"the build has made no {self.root}/{pattern}")
        for result in results:
            path = ROOT / target / result.name if target.endswith("/") else ROOT / target
            # A plain `swift build -c release` leaves a link to its own tree here.
            if path.parent.is_symlink():
                path.parent.unlink()
            path.parent.mkdir(exist_ok=True)
            copy_changes(result, path)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--clean", action="store_true", help="remove the mirror, and build nothing")
    parser.add_argument("--fetch", nargs=2, action="append", default=[], metavar=("PATTERN", "TARGET"),
                        help="copy these files of the mirror to this file, or FOLDER/, of the checkout")
    parser.add_argument("options", nargs="*", help="options of `swift build`, after --")
    arguments = parser.parse_args()
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    become_last_builder()
    if LINK.parent.exists() and LINK.parent.stat().st_uid == 0 and not os.access(LINK.parent, os.W_OK):
        sys.exit(f"root has made {LINK.parent}, so go on as root: {os.environ.get('MAKE_AS_ROOT', 'use sudo')}")
    mirror = Mirror()
    if arguments.clean:
        mirror.clear()
        return
    mirror.build(arguments.options)
    for pattern, target in arguments.fetch:
        mirror.fetch(pattern, target)


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"cannot build in the mirror: {error}. BUILD_CACHE=.build builds in this checkout")
