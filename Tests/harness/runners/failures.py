#!/usr/bin/python3 -B
"""failures.py FOLDER: prints each traceback and failed check of the steps of test.sh that have failed.

CI shows only the last 50 lines of a run, so lines are joined as far as that requires.
"""

import math
import re
import sys
from pathlib import Path

SUMMARY_LINES = 44
LINE_CHARACTERS = 2000
# Of a log in which no failure is recognized.
LAST_LINES = 20
KILLED = "137"
# These know the output of Swift's compiler and tests, the scenarios, unittest, and the checks in virtual machines.
BEGIN = re.compile(r"✘ |(FAIL|ERROR): |not ok |\S+:\d+:\d+: error: ")
CRASH = re.compile(r"Traceback \(|.*Fatal error|.*Program crashed")
END = re.compile(
    r"[✔◇➜] |✘ (Test|Suite) .* failed after [\d.]+ seconds|ok |skipped: |Ran \d+ test|\[\d+/\d+] |Registers:"
    r"|\S+: \d+ of [\d.]+ s; its log"
)
DECORATION = re.compile(r"[\s^~=-]*")


def failures_in(lines: list[str]) -> list[list[str]]:
    found: list[list[str]] = []
    is_open = False
    for line in lines:
        if END.match(line):
            is_open = False
        elif BEGIN.match(line) or (not is_open and CRASH.match(line)):
            found.append([line])
            is_open = True
        elif is_open:
            found[-1].append(line)
    return found


def unfinished(log: str) -> list[str]:
    ended = set(re.findall(r"^[✔✘] Test (\w+\(\S*) .*after [\d.]+ seconds", log, re.MULTILINE))
    return sorted(set(re.findall(r"^◇ Test (\w+\(\S*) started", log, re.MULTILINE)) - ended)


def failures_of(result: Path) -> list[list[str]]:
    seconds, status = result.read_text().split()
    if status == "0":
        return []
    log = result.with_suffix(".log").read_text(errors="replace")
    lines = [line[:LINE_CHARACTERS] for line in log.splitlines() if not DECORATION.fullmatch(line)]
    heading = f"failed: {result.stem}" + (f", killed after {seconds} s" if status == KILLED else "")
    if names := unfinished(log):
        heading += f"; did not end: {' '.join(names)}"[:LINE_CHARACTERS]
    return [[heading], *(failures_in(lines) or [lines[-LAST_LINES:]])]


def fitted(failures: list[list[str]]) -> list[str]:
    for failure in sorted(failures, key=len, reverse=True):
        if sum(map(len, failures)) > SUMMARY_LINES:
            failure[:] = [" | ".join(line.strip() for line in failure)]
    lines = [line for failure in failures for line in failure]
    step = math.ceil(len(lines) / SUMMARY_LINES) or 1
    return [" || ".join(lines[first : first + step]) for first in range(0, len(lines), step)]


if __name__ == "__main__":
    results = sorted(Path(sys.argv[1]).glob("*.result"))
    for text in fitted([failure for result in results for failure in failures_of(result)]):
        print(text)
