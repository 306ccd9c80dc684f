#!/usr/bin/env python3
"""oracle.py [--all] PROGRAMS [SUBJECT…]: compares the answers of Docker's daemon and of swarmd to the same requests.

A difference fails unless Tests/peers/oracle/differences.md lists it, and so does an entry there that no longer differs.
`--all` also prints the differences that the page lists. A SUBJECT is a file of `subjects`, such as `tasks`;
with one, outdated entries are not reported. Needs root, and Debian's docker.io and docker-registry.
"""

import argparse
import os
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "benchmarks"))

from comparison import compare
from daemons import Missing
from manual import PAGE, Entry, read_entries
from session import Transcript
from sides import record_both
from subjects import SUBJECTS, selected


def judge(
    docker: Transcript, swarmd: Transcript, entries: list[Entry], show_all: bool, ran_all: bool
) -> tuple[int, int]:
    """Prints the failures, and returns how many checks passed and failed. Each request and each entry is one check."""
    failures = [f"dockerd: {text}" for text in docker.errors] + [f"swarmd: {text}" for text in swarmd.errors]
    # After an error, the rest of its subject is missing from one transcript.
    complete = not failures
    passed = 0
    unused = {(entry, pattern) for entry in entries for pattern in entry.requests + entry.aspects}
    for request in docker.answers | swarmd.answers:
        if request not in docker.answers or request not in swarmd.answers:
            failures += [f"{request}: only one daemon got this request"] if complete else []
            continue
        unlisted = []
        for difference in compare(docker.answers[request], swarmd.answers[request]):
            used = {(entry, pattern) for entry in entries for pattern in entry.matching(request, difference.aspect)}
            unused -= used
            if not used:
                unlisted.append(f"\n    {difference}")
            elif show_all:
                print(f"listed {request}\n    {difference}")
        if unlisted:
            failures.append(request + "".join(unlisted))
        else:
            passed += 1
    for entry in entries if complete and ran_all else []:
        stale = [f"`{pattern}`" for pattern in entry.requests + entry.aspects if (entry, pattern) in unused]
        if stale:
            failures.append(f"{PAGE}:{entry.line}: no longer differs, remove it: {', '.join(stale)}")
        else:
            passed += 1
    for failure in failures:
        print(f"FAILED {failure}")
    return passed, len(failures)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--all", action="store_true")
    parser.add_argument("programs")
    parser.add_argument("subjects", nargs="*")
    arguments = parser.parse_args()
    subjects = selected(arguments.subjects) if arguments.subjects else SUBJECTS
    entries = read_entries()
    try:
        transcripts = record_both(os.path.abspath(arguments.programs), subjects)
        passed, failed = judge(*transcripts, entries, arguments.all, not arguments.subjects)
    except Missing as reason:
        print(f"FAILED nothing was compared: {reason}")
        passed, failed = 0, 1
    print(f"oracle: {passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
