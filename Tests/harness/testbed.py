"""The nodes of a running lab as tests reach them. Whatever fails raises a Fault."""

from pathlib import Path
from typing import Any

from .commands import Fault, eventually, run
from .lab import Lab

MANAGER = "n1"


class Testbed:
    def __init__(self, lab: Lab, work: Path):
        self.lab, self.work = lab, work
        # The nodes that `wait_for_nodes` expects to be down.
        self.lost: set[str] = set()

    @property
    def reachable(self) -> list[str]:
        return [node for node in self.lab.nodes if node not in self.lost]

    def address(self, node: str) -> str:
        return f"{self.lab.prefix}.{10 + int(node[1:])}"

    def socket(self, node: str = MANAGER) -> str:
        return f"unix://{self.lab.folder}/{node}/swarm.sock"

    def call(self, method: str, path: str, body: object = None, node: str = MANAGER, **query: object) -> Any:
        api = self.lab.api(node)
        try:
            return api.call(method, path, body, query)
        except (OSError, RuntimeError) as error:
            raise Fault(f"{node}: {error}") from None
        finally:
            api.connection.close()

    def get(self, path: str, node: str = MANAGER, **query: object) -> Any:
        return self.call("GET", path, node=node, **query)

    def control(self, action: str, *words: str) -> str:
        return run(self.lab.swarmctl, "lab", action, "--dir", self.lab.folder, *words).stdout

    def on(self, node: str, *command: str) -> str:
        return self.control("exec", node, "--", *command)

    def wait_for_nodes(self) -> None:
        def check() -> None:
            states = {node["Description"]["Hostname"]: node["Status"]["State"] for node in self.get("/nodes")}
            if states != {node: "down" if node in self.lost else "ready" for node in self.lab.nodes}:
                raise Fault(f"the nodes are {states}")

        eventually(check)

    def check_for_crashes(self) -> None:
        """Like `lab check`, which also needs a cluster at rest."""
        folder = Path(self.lab.folder)
        found = [path.read_text() for path in folder.glob("crashes")]
        for log in folder.glob("*/swarmd.log"):
            lines = log.read_text(errors="replace").splitlines()
            found += [line for line in lines if "Fatal error" in line or "is started again: it crashed" in line]
        if any(found):
            raise Fault("\n".join(found))
