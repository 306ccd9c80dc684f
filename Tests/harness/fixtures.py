"""The data that each release has stored, in Tests/fixtures: what the script that makes it and the tests share."""

import os
import re
import tempfile
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from .commands import run
from .hosts import HostCase
from .lab import ROOT, Lab
from .testbed import Testbed

FIXTURES = ROOT / "Tests/fixtures"
# The nodes whose state a fixture has.
MANAGER, WORKER = "n1", "n2"
# The user's files, the backups and the git repository. Specs name this path, so each lab mounts a tmpfs above it.
FILES = Path("/srv/fixture")
IMAGE = "fixture:1"
# The image has only links to this program, so that no fixture contains other people's code.
BUSYBOX = "/bin/busybox"
BIND = f"--mount=type=bind,source={BUSYBOX},target={BUSYBOX},readonly"
PORT = 8040
TAR = ("tar", "--xattrs", "--xattrs-include=*", "--numeric-owner", "--sparse")
# The parts of answers that describe the moment or the machine, or are worded anew for each request.
VOLATILE = re.compile(
    r"""
      \.(UpdatedAt|Version|Problems)$
    | /nodes\.\w+\.Description\.(?!Hostname)
    | /networks\.(\w{64}|\w+\.Containers)
    | /services\.\w+\.(JobStatus|UpdateStatus\.Message)
    | /users\.\w+\.InvitedUntil
    | /receivers\.\w+\.(Pending|DeliveredAt|FailingSince|Fault)
    | /source\.State
    | /restore\.\d+\.Status
    | /http\.(Nodes|Routes\.Tasks)
    | /outdated\.(?!Check$)
    | /coverage\.(Warnings|.*\.(Note|SavedAt))
    | /volumes\.(Warnings|.*\.(Backup|Size|Users|TransferID)|Transfers)
    # After a shutdown, a standby copy takes over if its node is the first to report.
    | (shop_rows|/created|shop_db:/data)\.Node(ID)?$
    """,
    re.VERBOSE,
)


def versions() -> list[str]:
    return sorted((path.parent.name for path in FIXTURES.glob("*/expected.json")), key=numbers)


def numbers(version: str) -> list[int]:
    return [int(number) for number in version.split(".")]


def key_of(item: Any) -> str | None:
    if not isinstance(item, dict):
        return None
    if item.keys() >= {"Service", "Target"}:
        return f"{item['Service']}:{item['Target']}"
    return next((str(item[key]) for key in ("ID", "Id", "Name", "Number") if key in item), None)


def lasting(answer: Any, path: str = "") -> Any:
    """An answer without its volatile parts. Lists of objects become maps, since a later version may list more."""
    if isinstance(answer, list):
        keys = [key_of(item) for item in answer]
        if None in keys or len(set(keys)) < len(keys):
            return [lasting(item, path) for item in answer]
        answer = dict(zip(keys, answer, strict=True))
    if not isinstance(answer, dict):
        return answer
    kept = [key for key in answer if answer[key] is not None and not VOLATILE.search(f"{path}.{key}")]
    return {key: lasting(answer[key], f"{path}.{key}") for key in kept}


class FixtureCase(HostCase):
    """A lab with FILES of its own, whose nodes have no image."""

    managers, workers = 1, 1

    @classmethod
    def setUpClass(cls) -> None:
        run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", FILES.parent)
        FILES.mkdir()
        work = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="swarm-fixture.", dir="/var/tmp")))
        for name in [name for name in os.environ if name.startswith(("DOCKER_", "XDG_")) or name == "SWARM_HOST"]:
            del os.environ[name]
        os.environ.update(HOME=str(FILES / "home"), SWARM_CHECK_INVARIANTS="1")
        lab = Lab(cls.lab_programs(), cls.managers, cls.workers, f"/run/{work.name}", cls.prefix, cls.lab_options)
        cls.lab = cls.enterClassContext(lab)
        cls.bed = Testbed(lab, work)
        cls.nodes = lab.nodes
        cls.addClassCleanup(cls.bed.check_for_crashes)
        lab.weigh_by_nodes()

    @classmethod
    def lab_programs(cls) -> Path:
        return cls.programs

    def state(self, node: str) -> Path:
        """The node's /var/lib/swarm."""
        return Path(self.lab.folder, node, "lib")

    def wipe(self, node: str) -> None:
        """Ends all processes of a node, and deletes its state."""
        self.crash_node(node)
        self.on(node, "find", "/var/lib/swarm", "-mindepth", "1", "-delete")

    def at(self, node: str, *words: object, folder: str = "", **options: Any) -> str:
        """Runs swarmctl on a node, in a folder of FILES. A client records its host's name, so none runs outside."""
        return self.on(node, "env", "-C", FILES / folder, self.lab.swarmctl, *words, **options).text

    def answers(self, requests: Iterable[str], node: str = MANAGER) -> dict[str, Any]:
        """Takes requests such as "GET /nodes"."""
        return lasting({request: self.bed.call(*request.split(), node=node) for request in requests})
