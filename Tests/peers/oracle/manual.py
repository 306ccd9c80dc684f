"""Reads the tables of Tests/peers/oracle/differences.md that begin with the column `request`."""

import re
import sys
from dataclasses import dataclass
from pathlib import Path

from comparison import matches, within

PAGE = "Tests/peers/oracle/differences.md"


@dataclass(frozen=True)
class Entry:
    """A row: patterns of requests in its first column, patterns of fields or statuses in its second."""

    line: int
    requests: tuple[str, ...]
    aspects: tuple[str, ...]

    def matching(self, request: str, aspect: str) -> list[str]:
        """Returns the patterns of both columns that cover a difference; none if the row does not."""
        requests = [pattern for pattern in self.requests if matches(pattern, request)]
        aspects = [pattern for pattern in self.aspects if within([pattern], aspect)]
        return requests + aspects if requests and aspects else []


def read_entries() -> list[Entry]:
    entries, is_of_requests = [], False
    for number, line in enumerate((Path(__file__).resolve().parents[3] / PAGE).read_text().splitlines(), 1):
        is_of_requests = line.startswith("| request " if not is_of_requests else "|")
        if not is_of_requests or line.startswith(("| request ", "| --- ")):
            continue
        cells = line.strip("| ").split(" | ")
        patterns = [tuple(re.findall(r"`([^`]+)`", cell)) for cell in cells[:2]]
        if len(cells) != 3 or not all(patterns):
            sys.exit(f"{PAGE}:{number}: a row needs requests and what differs, both in backticks, and an explanation")
        entries.append(Entry(number, *patterns))
    return entries
