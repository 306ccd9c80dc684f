#!/usr/bin/env python3
"""Fails if a module of Sources has more lines than a newcomer can survey. All files in its folder count."""
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
MAXIMUM_LINES = 15_000


def lines_of(module: Path) -> int:
    # Editors keep their own files under hidden names.
    return sum(path.read_bytes().count(b"\n") for path in module.rglob("[!.]*") if path.is_file())


def main() -> int:
    sizes: dict[Path, int] = {module: lines_of(module) for module in sorted(ROOT.glob("Sources/*/*/"))}
    faults: list[str] = [
        f"{module.relative_to(ROOT)} has {lines:,} lines, and a module may have {MAXIMUM_LINES:,}: "
        'move one of its subjects to a module of its own (see "A module" in CONTRIBUTING.md)'
        for module, lines in sizes.items()
        if lines > MAXIMUM_LINES
    ]
    for fault in faults:
        print(fault, file=sys.stderr)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
