"""The last result and log of each piece, in a folder that all checkouts share."""

import json
import sys
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from planner import Outcome, Piece, Result

VERSION = 1


@dataclass(frozen=True)
class Records:
    folder: Path

    @property
    def current_log(self) -> Path:
        """The running piece's output. An interrupt thus keeps the log of the last result."""
        return self.folder / "current.log"

    def file(self, piece: Piece, suffix: str) -> Path:
        return self.folder / f"{piece.name.replace('/', '-')}.{suffix}"

    def read(self, pieces: Sequence[Piece]) -> dict[str, Result]:
        results = {}
        for piece in pieces:
            path = self.file(piece, "json")
            try:
                fields = json.loads(path.read_text())
                if fields["version"] != VERSION:
                    raise ValueError(f"its version is {fields['version']}, not {VERSION}")
                results[piece.name] = Result(
                    Outcome(fields["outcome"]), str(fields["commit"]), int(fields["seconds"]), float(fields["ended"])
                )
            except FileNotFoundError:
                pass
            except (ValueError, KeyError, TypeError) as error:
                print(f"test-all: {path} is unreadable, and counts as no result: {error}", file=sys.stderr)
        return results

    def write(self, piece: Piece, result: Result) -> None:
        self.current_log.replace(self.file(piece, "log"))
        new = self.file(piece, "new")
        new.write_text(json.dumps({"version": VERSION, **asdict(result)}) + "\n")
        new.replace(self.file(piece, "json"))
