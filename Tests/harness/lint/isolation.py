#!/usr/bin/env python3
"""Fails where optimized code leaves an actor after an `await`.

Compiles isolation.swift with the settings that Package.swift gives to the project's modules, and runs it. Without
`-sil-disable-pass=optimize-hop-to-executor` Swift 6.3 fails here. A compiler that passes with `--without-workaround`
no longer needs that setting.
"""
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

root = Path(__file__).resolve().parents[3]
manifest = json.loads(subprocess.run(
    ["swift", "package", "dump-package"], cwd=root, env=os.environ | {"CORE_ONLY": "1"}, capture_output=True, text=True, check=True).stdout)
module = next(target for target in manifest["targets"] if target["name"] == "Primitives")
options = []
for setting in module["settings"]:
    for kind, value in setting["kind"].items():
        if kind == "enableUpcomingFeature":
            options += ["-enable-upcoming-feature", value["_0"]]
        elif kind == "unsafeFlags" and "--without-workaround" not in sys.argv:
            options += value["_0"]
assert options, "no settings were found"
with tempfile.TemporaryDirectory() as folder:
    program = folder + "/isolation"
    subprocess.run(
        ["swiftc", "-swift-version", "6", "-O", "-assert-config", "Debug", "-parse-as-library", *options,
         str(root / "Tests/harness/lint/isolation.swift"), "-o", program], check=True)
    for _ in range(3):
        end = subprocess.run([program], env=os.environ | {"SWIFT_BACKTRACE": "enable=no"}, timeout=60)
        if end.returncode != 0:
            sys.exit("isolation.py: optimized, methods of an actor continue outside of it: see `language` in Package.swift")
