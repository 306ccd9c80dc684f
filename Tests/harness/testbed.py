"""The nodes of a running lab as tests reach them. Whatever fails raises a Fault."""

import contextlib
import http.client
from pathlib import Path
from typing import Any, NamedTuple

from .commands import Fault, eventually, run, wait_for
from .lab import Lab

MANAGER = "n1"
ANSWER_SECONDS = 30


class Answer(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: str


class Testbed:
    def __init__(self, lab: Lab, work: Path):
        self.lab, self.work = lab, work
        # The nodes that `wait_for_nodes` expects to be down.
        self.lost: set[str] = set()

    @property
    def reachable(self) -> list[str]:
        return [node for node in self.lab.nodes if node not in self.lost]

    def address(self, host: str) -> str:
        """The address of a node, or of the hosts `outside` and `registry`."""
        number = {"outside": 2, "registry": 3}.get(host) or 10 + int(host[1:])
        return f"{self.lab.prefix}{'::' if ':' in self.lab.prefix else '.'}{number}"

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

    def list_of_any_manager(self, path: str) -> list[dict[str, Any]]:
        """Empty if no manager answers."""
        for node in self.lab.nodes:
            with contextlib.suppress(Fault):
                return self.get(path, node)
        return []

    def node_of(self, task: dict[str, Any]) -> str:
        return self.get(f"/nodes/{task['NodeID']}")["Description"]["Hostname"]

    def request(
        self,
        node: str,
        port: int,
        path: str,
        body: str | bytes | None = None,
        seconds: float = ANSWER_SECONDS,
        **headers: str,
    ) -> Answer:
        """Sends a GET to a node's port, or a POST if there is a body."""
        connection = http.client.HTTPConnection(self.address(node), port, timeout=seconds)
        try:
            connection.request("GET" if body is None else "POST", path, body, headers)
            answer = connection.getresponse()
            return Answer(answer.status, answer.headers, answer.read().decode())
        except (OSError, http.client.HTTPException) as error:
            raise Fault(f"{node}:{port}{path}: {error!r}") from None
        finally:
            connection.close()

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

    def await_leader(self, other_than: str = "") -> str:
        def leaders() -> set[str]:
            nodes = [node for node in self.list_of_any_manager("/nodes") if node.get("ManagerStatus", {}).get("Leader")]
            return {node["Description"]["Hostname"] for node in nodes} - {other_than}

        return wait_for("a manager leads", leaders).pop()

    def sources(self) -> dict[str, dict[str, Any]]:
        """The stacks that follow a repository."""
        return {view["Stack"]: view for view in self.list_of_any_manager("/sources")}

    def await_source(self, stack: str, state: str, cause: str | None = None, commit: str = "") -> dict[str, Any]:
        """Waits for a state of a stack's source, at the commit if one is given."""

        def found() -> dict[str, Any] | None:
            view = self.sources().get(stack, {})
            if commit and (view.get("Attempt") or view.get("Deployed") or {}).get("Commit") != commit:
                return None
            if commit and view["State"] == "failed" != state:
                raise Fault(f"{stack} is not {state}: {view['Why']}")
            return view if (view.get("State"), view.get("Cause")) == (state, cause) else None

        return wait_for(f"{stack} is {state} ({cause}) {commit}", found, self.sources)

    def enrol(self, user: str, *rights: str) -> None:
        """Adds a user, whose clients have the context `lab` in a configuration folder of their own."""
        folder = self.work / user
        folder.mkdir()
        (folder / "cli-plugins").symlink_to(self.work / ".docker/cli-plugins")
        invitation = self.lab.on(MANAGER, "user", "add", user, "-q", *rights).strip()
        add = ("env", f"DOCKER_CONFIG={folder}", "swarmctl", "context", "add", "lab", invitation)
        # The managers begin to listen when they learn of the first user.
        eventually(lambda: self.on("outside", *add))

    def check_for_crashes(self) -> None:
        """Like `lab check`, which also needs a cluster at rest."""
        folder = Path(self.lab.folder)
        found = [path.read_text() for path in folder.glob("crashes")]
        for log in folder.glob("*/swarmd.log"):
            lines = log.read_text(errors="replace").splitlines()
            found += [line for line in lines if "Fatal error" in line or "is started again: it crashed" in line]
        if any(found):
            raise Fault("\n".join(found))
