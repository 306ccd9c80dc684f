#!/usr/bin/env python3
"""Fails if a tuple or enum case awaits any value after its first: `(index, await answer())`.

With optimization, Swift 6.3 may store the first value in the wrong place, so the caller reads garbage. Await into a
constant first: `let answer = await answer()`. https://github.com/swiftlang/swift/pull/91911
"""
import re
import subprocess
import sys
from pathlib import Path

root = Path(__file__).resolve().parents[3]


def awaited_late(text, begin):
    """Whether the tuple that begins here has an `await` of its own after a comma."""
    brackets, has_comma = [], False
    for place in range(begin, len(text)):
        letter = text[place]
        if letter in "([{":
            brackets.append(letter)
        elif letter in ")]}":
            brackets.pop()
            if not brackets:
                return False
        elif letter == "," and len(brackets) == 1:
            has_comma = True
        elif has_comma and "{" not in brackets and re.compile(r"\bawait\b").match(text, place):
            return True
    return False


faults = 0
for name in subprocess.run(["git", "ls-files", "Sources/*.swift"], cwd=root, capture_output=True, text=True, check=True).stdout.split():
    path = root / name
    if "/Generated/" in name or not path.exists():
        continue
    # Blank out comments and strings, keeping their length so that line numbers stay correct.
    text = re.sub(r'//[^\n]*|"(\\.|[^"\\\n])*"', lambda match: " " * len(match.group()), path.read_text())
    # A call's arguments are no tuple; `.name(` is a case's values, or looks like them.
    for match in re.finditer(r"(?<![\w\])}>`.?!])(\.[a-z]\w*)?\(", text):
        if awaited_late(text, match.end() - 1):
            line = text.count("\n", 0, match.start()) + 1
            print(f"{name}:{line}: a value is awaited behind another: await it before, in a constant", file=sys.stderr)
            faults += 1
sys.exit(1 if faults else 0)
