"""What test_kit_coverage.py shares with other scenarios."""

import json
import shutil
import unittest
from typing import Any

from harness import IMAGE, LabCase

PASSWORD = {"RESTIC_PASSWORD": "of-the-test"}
# The first file is never behind the second, and at most one line ahead.
LEDGER = "while :; do echo >>/first/lines; echo >>/second/lines; usleep 1000; done"


def writer(script: str, *volumes: Any, **more: Any) -> dict[str, Any]:
    command = ["sh", "-c", script + "; exec sleep 9999"]
    return {"image": IMAGE, "command": command, "stop_signal": "KILL", "volumes": list(volumes), **more}


@unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
class CoverageCase(LabCase):
    def create(self, *words: str) -> str:
        return self.swarmctl("kit", "create", "shop.kit", "--to", self.folder / "repository", *words, **PASSWORD).stdout

    def restic(self, *words: str) -> str:
        return self.execute("restic", "--no-cache", "-r", self.folder / "repository", *words, **PASSWORD).stdout

    def saved(self, name: str, file: str) -> str:
        tag = "volume=" + name.replace(",", "%2C")
        return self.restic("dump", "--no-lock", "--tag", tag, "latest", f"_data/{file}")

    def check(self, *words: str, must_succeed: bool = True) -> list[dict[str, str]]:
        result = self.swarmctl("kit", "check", "--format", "json", *words, must_succeed=must_succeed)
        return [json.loads(line) for line in result.stdout.splitlines()]

    def kinds(self, part: str) -> list[str]:
        return [row["Kind"] for row in self.bed.get("/swarm/problems").get(part, [])]
