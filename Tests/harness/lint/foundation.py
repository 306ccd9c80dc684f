#!/usr/bin/env python3
"""Fails if one of the project's modules that swarmd or swarmctl links imports Foundation, whose use links ICU.

Allowed are FoundationEssentials, and the `#else` of `#if canImport(FoundationEssentials)`, as in generated code.
"""
import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
PROGRAMS = ["swarmd", "swarmctl"]
# An import with its attributes and access level.
IMPORT = re.compile(
    r"(?:^|;)\s*(?:@\w+(?:\([^)]*\))?\s+)*(?:[a-z]+\s+)?import\s+(?:[a-z]+\s+)?"
    r"(Foundation(?:Internationalization|Networking|XML)?)\b")


def linked_folders() -> dict[str, Path]:
    """Maps the programs' targets, and all targets that they depend on, to their folders."""
    # CORE_ONLY=1 would hide the programs.
    dump = subprocess.run(
        ["swift", "package", "dump-package"], cwd=ROOT, env=os.environ | {"CORE_ONLY": "0"}, stdout=subprocess.PIPE,
        check=True)
    targets = {target["name"]: target for target in json.loads(dump.stdout)["targets"]}
    folders: dict[str, Path] = {}
    pending = list(PROGRAMS)
    while pending:
        name = pending.pop()
        if name in folders or targets[name]["type"] in ("plugin", "macro"):
            continue
        folders[name] = ROOT / targets[name].get("path", f"Sources/{name}")
        if not folders[name].is_dir():
            sys.exit(f"foundation.py: the folder of {name} is missing: {folders[name]}")
        for dependency in targets[name]["dependencies"]:
            pending += [words[0] for kind, words in dependency.items() if kind != "product" and words[0] in targets]
    return folders


def forbidden_imports(text: str) -> Iterator[tuple[int, str]]:
    """Yields line numbers and module names."""
    # The directives so far of each open `#if`.
    blocks: list[list[str]] = []
    for number, line in enumerate(text.split("\n"), 1):
        code = line.split("//")[0].strip()
        if code.startswith("#if"):
            blocks.append([code])
        elif code.startswith("#else") and blocks:
            blocks[-1].append(code)
        elif code.startswith("#endif") and blocks:
            blocks.pop()
        elif (match := IMPORT.search(code)) and not any(
                block[0] == "#if canImport(FoundationEssentials)" and len(block) > 1 for block in blocks):
            yield number, match[1]


def main() -> int:
    faults = [
        f"{path.relative_to(ROOT)}:{number}: {module} is linked into a program, and must not import {name}: "
        "use FoundationEssentials"
        for module, folder in sorted(linked_folders().items()) for path in sorted(folder.rglob("*.swift"))
        for number, name in forbidden_imports(path.read_text())]
    for fault in faults:
        print(fault, file=sys.stderr)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
