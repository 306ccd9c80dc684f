"""Scenarios that make images, run them as services, and look at what these do."""

import json
import tempfile
from pathlib import Path
from typing import Any

from .commands import eventually
from .forge import digest
from .network_checks import NetworkCase
from .testbed import MANAGER


def pinned_to(node: str) -> str:
    """The option that places a service on a node."""
    return f"--constraint=node.hostname=={node}"


class AppCase(NetworkCase):
    def inspect(self, service: str, template: str) -> str:
        return self.swarmctl("service", "inspect", service, "--format", template).text

    def logs(self, service: str) -> str:
        return self.swarmctl("service", "logs", "--raw", service).text

    def await_log(self, service: str, text: str) -> str:
        """Returns the service's log once it has the text."""

        def check() -> str:
            log = self.logs(service)
            self.assertIn(text, log)
            return log

        return str(eventually(check))

    def await_task_error(self, service: str, *texts: str) -> None:
        def check() -> None:
            self.assert_contains("\n".join(task.error for task in self.task_history(service)), *texts)

        eventually(check)

    def assert_contains(self, text: str, *parts: str) -> None:
        for part in parts:
            self.assertIn(part, text)

    def task_nodes(self, service: str) -> list[str]:
        return sorted(task.node for task in self.running_tasks(service))

    def task_ids(self, service: str) -> set[str]:
        return {task.id for task in self.running_tasks(service)}

    def inside(self, container: str, script: str, node: str = MANAGER) -> str:
        return self.swarmctl("exec", container, "sh", "-c", script, node=node).text

    def restart_worker(self, node: str) -> None:
        """Kills the node's swarmd, starts it, and waits until the node is ready."""
        self.restart_daemon(node)
        self.becomes(lambda: self.node_state(node), "ready")

    def volume_names(self, node: str, **filters: list[str]) -> list[str]:
        return sorted(volume["Name"] for volume in self.bed.get("/volumes", node, filters=filters)["Volumes"])

    def leftovers(self) -> list[Any]:
        """The manager's containers, volumes and local networks, except for the predefined networks."""
        networks = self.bed.get("/networks", filters={"type": ["custom"], "scope": ["local"]})
        return [*self.bed.get("/containers/json", all="true"), *self.volume_names(MANAGER), *networks]

    def layer(self, script: str = "", has_busybox: bool = True) -> Path:
        """Archives the folder in which the script has run. By default, it starts with the files of IMAGE."""
        root = Path(tempfile.mkdtemp(dir=self.folder))
        root.chmod(0o755)
        if has_busybox:
            self.execute("tar", "-xf", self.image_archive, cwd=root)
        self.execute("sh", "-ec", f"{script}\ntar --numeric-owner -cf {root}.tar *", cwd=root)
        return Path(f"{root}.tar")

    def load_image(self, node: str, name: str, layers: list[Path], **settings: str) -> None:
        """Loads an archive in the format of `docker save`. The settings are those of the image's `config`."""
        rootfs = {"type": "layers", "diff_ids": [digest(layer.read_bytes()) for layer in layers]}
        architecture = self.bed.get("/version", node)["Arch"]
        self.write("config.json", {"architecture": architecture, "os": "linux", "config": settings, "rootfs": rootfs})
        files = [layer.name for layer in layers]
        self.write("manifest.json", json.dumps([{"Config": "config.json", "RepoTags": [name], "Layers": files}]))
        self.execute("tar", "-cf", "image.tar", "config.json", "manifest.json", *dict.fromkeys(files))
        self.swarmctl("image", "load", "--input", "image.tar", node=node)
