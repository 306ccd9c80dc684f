#!/usr/bin/env python3
"""Fails if code is left that only served the upgrade to a version that is released by now.

See "A new stored field" in Protocols/protocols.md.
"""
import re
import sys
from pathlib import Path

root = Path(__file__).resolve().parents[3]
# These files raise the format, for every release.
LASTING = {"ClusterTables.swift", "FormatUpgrade.swift", "LeaderDuties.swift", "Simulation+Upgrade.swift"}


def version(file: str, name: str) -> tuple[int, ...]:
    text = (root / "Sources/Cluster/ClusterModel" / file).read_text()
    return tuple(map(int, re.findall(rf"let {name}\b.*\((\d+), (\d+), (\d+)\)", text)[0]))


last = version("EngineVersion.swift", "lastRelease")
is_format_released = version("StateFormat.swift", "since") <= last
faults = 0
for path in sorted((root / "Sources").rglob("*.swift")):
    for number, line in enumerate(path.read_text().splitlines(), 1):
        marked = re.search(r"// For (\d+)\.(\d+)\.(\d+):", line)
        is_gate = re.search(r"\.isNew\(if:|\bisUpgraded\b", line) and path.name not in LASTING
        if (marked and tuple(map(int, marked.groups())) < last) or (is_gate and is_format_released):
            print(f"{path.relative_to(root)}:{number}: no supported version needs this: delete it", file=sys.stderr)
            faults += 1
sys.exit(1 if faults else 0)
