"""What test_kit_folders.py shares with other scenarios."""

import json
from pathlib import Path
from typing import Any

from kit_coverage import CoverageCase
from total_loss import LossCase

from harness import IMAGE

PROJECT = "com.docker.compose.project.working_dir"


class FolderCase(CoverageCase, LossCase):
    @property
    def project(self) -> Path:
        return self.folder / "project"

    def release(self, services: dict[str, Any], *words: str) -> str:
        file = self.write("project/compose.yml", {"services": services})
        return self.swarmctl("stack", "deploy", "--resolve-image=never", "-c", file, *words, "shop").output

    def container(self, name: str, script: str, project: Path, *mounts: str, node: str = "n1") -> None:
        options = [f"--name={name}", f"--label={PROJECT}={project}", *(f"--volume={mount}" for mount in mounts)]
        self.swarmctl("run", "-d", "--init", *options, IMAGE, "sh", "-c", script + "; exec sleep 9999", node=node)

    def undecided(self) -> list[str]:
        problems = self.bed.get("/swarm/problems")["Problems"]
        return sorted(Path(row["Name"]).name for row in problems if row["Kind"] == "unsaved-data")

    def uploaded(self) -> set[str]:
        tags = [tag for row in json.loads(self.restic("snapshots", "--no-lock", "--json")) for tag in row["tags"]]
        return {Path(tag.removeprefix("volume=")).name for tag in tags if tag.startswith("volume=")}
