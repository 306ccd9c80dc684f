#!/usr/bin/env python3
"""Fails unless Package.swift names an exact version of every package that a build uses, directly or not."""
import json
import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]


def package(*words: str) -> bytes:
    # CORE_ONLY=1 would hide most dependencies.
    done = subprocess.run(
        ["swift", "package", "--scratch-path", ".build/lint/packages", *words], cwd=ROOT,
        env=os.environ | {"CORE_ONLY": "0"}, capture_output=True, check=False)
    if done.returncode != 0:
        sys.exit(f"pins.py: `swift package {' '.join(words)}` failed:\n{done.stderr.decode()}")
    return done.stdout


def main() -> int:
    manifest = json.loads(package("dump-package"))
    declared = [each for entry in manifest["dependencies"] for each in entry["sourceControl"]]
    pinned = {each["identity"] for each in declared if "exact" in each["requirement"]}
    package("resolve")
    used = json.loads((ROOT / "Package.resolved").read_text())["pins"]
    floating = [each for each in used if each["identity"] not in pinned]
    for each in floating:
        line = f'.package(url: "{each["location"]}", exact: "{each["state"].get("version", "VERSION")}")'
        print(f"Package.swift: {each['identity']} has no exact version. Write {line}", file=sys.stderr)
    return int(bool(floating))


if __name__ == "__main__":
    sys.exit(main())
