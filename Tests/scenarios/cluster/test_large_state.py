"""A state of many services and tasks, and a node that needs more than 4 MiB for its tasks."""

import base64
from typing import Any

from harness import IMAGE, slow
from harness.containers import ContainerCase
from harness.network_checks import SLEEPER

SERVICES, TASKS_OF_EACH = 500, 10
CONFIGS, CONFIG_BYTES = 600, 8 << 10


@slow
class LargeState(ContainerCase):
    workers = 1

    def post_service(self, name: str, replicas: int, constraint: str, **container: Any) -> None:
        template = {"ContainerSpec": {"Image": IMAGE} | container, "Placement": {"Constraints": [constraint]}}
        spec = {"Name": name, "Mode": {"Replicated": {"Replicas": replicas}}, "TaskTemplate": template}
        self.bed.call("POST", "/services/create", spec)

    def post_config(self, name: str) -> dict[str, Any]:
        """Returns a service's reference to the new config."""
        data = base64.b64encode(b"x" * CONFIG_BYTES).decode()
        config = self.bed.call("POST", "/configs/create", {"Name": name, "Data": data})
        file = {"Name": f"/parts/{name}", "UID": "0", "GID": "0", "Mode": 0o444}
        return {"ConfigID": config["ID"], "ConfigName": name, "File": file}

    def test_r25d_node_with_more_than_500_assignments_has_a_session(self) -> None:
        # No node satisfies the constraint, so these tasks exist only in the cluster's state.
        for number in range(SERVICES):
            self.post_service(f"waiting-{number}", TASKS_OF_EACH, "node.labels.none==here", Args=["sleep", "1000"])
        self.becomes(lambda: len(self.bed.get("/tasks")), SERVICES * TASKS_OF_EACH)
        configs = [self.post_config(f"part-{number}") for number in range(CONFIGS)]
        command = ["sh", "-c", "ls /parts | wc -l; exec sleep 1000"]
        self.post_service("wide", 1, "node.role==worker", Args=command, Configs=configs)
        processes = self.until("the task with all configs runs", lambda: self.task_processes("wide"))
        self.becomes(lambda: self.service_log("wide"), str(CONFIGS))
        # A new session receives all assignments at once.
        self.restart_daemon("n2")
        self.swarmctl("service", "scale", "--detach", "waiting-0=1")
        self.create_service("next", "--constraint=node.role==worker", *SLEEPER)
        self.assertEqual(self.task_processes("wide"), processes)
        self.assertEqual([node["Status"]["State"] for node in self.bed.get("/nodes")], ["ready", "ready"])
