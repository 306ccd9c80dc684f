"""What test_total_loss.py shares with other scenarios."""

import shutil
import unittest
from typing import Any

from harness import IMAGE, LabCase, Result
from harness.disks import VOLUMES

# Each start is noted with the orders that it found, so that an empty one shows.
DOCKERFILE = f"""FROM {IMAGE}
COPY order /www/cgi-bin/order
RUN chmod +x /www/cgi-bin/order && ln -s /data /uploads /run/secrets /www/
CMD echo $(cat /data/orders) >/www/found; exec httpd -f -h /www
"""
ORDER = '#!/bin/sh\necho "$QUERY_STRING" | tee -a /data/orders >>/uploads/receipts\necho\necho taken\n'


@unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
class LossCase(LabCase):
    def setUp(self) -> None:
        self.disk, self.repository = self.folder / "disk", str(self.folder / "repository")
        self.disk.mkdir()
        self.equip()
        self.write("app/Dockerfile", DOCKERFILE)
        self.write("app/order", ORDER)
        self.write("token", "sesame")

    def equip(self) -> None:
        for node in self.lab.nodes:
            self.on(node, "mount", "-t", "tmpfs", "disk", self.disk)

    def service(self, *volumes: str, on: str = "", **keys: Any) -> dict[str, Any]:
        placement = {"placement": {"constraints": [on] if on else []}}
        return {"build": "app", "init": True, "volumes": list(volumes), "deploy": placement} | keys

    def open_shop(self, on: str = "", **others: dict[str, Any]) -> None:
        web = self.service("data:/data", f"{self.disk}/uploads:/uploads", on=on, secrets=["token"])
        services = {"web": web | {"ports": [f"{self.port}:80"]}} | others
        stack = {"services": services, "volumes": {"data": {}, "own": {}}, "secrets": {"token": {"file": "token"}}}
        self.swarmctl("stack", "deploy", "--build", "-c", self.write("shop.yml", stack), "shop")
        self.becomes(self.page, "hello")

    def order(self, *numbers: int) -> None:
        for number in numbers:
            self.assertEqual(self.page(f"/cgi-bin/order?{number}"), "taken")

    def create_kit(self, **variables: str) -> None:
        self.swarmctl("kit", "create", "shop.kit", "--to", self.repository, **variables)

    def lose_all(self, machines: int = 1) -> None:
        """Replaces the lab by empty machines with other addresses."""
        self.bed.check_for_crashes()
        self.lab.__exit__()
        self.lab.prefix = f"10.213.{int(self.lab.prefix.split('.')[2]) + 1}"
        self.lab.managers, self.lab.workers, self.lab.options = 1, machines - 1, ("--no-cluster",)
        self.lab.__enter__()
        self.equip()

    def restore(self, *words: str, **options: Any) -> Result:
        return self.swarmctl("restore", "--kit", "shop.kit", *words, **options)

    def has_orders(self, *numbers: int, node: str = "n1") -> None:
        self.becomes(lambda: self.page("/secrets/token", node=node), "sesame")
        for path in ("/found", "/data/orders", "/uploads/receipts"):
            self.assertEqual(self.page(path, node=node).split(), [str(number) for number in numbers], path)

    def is_untouched(self, node: str = "n1") -> None:
        self.assertEqual(self.bed.get("/info", node)["Swarm"]["LocalNodeState"], "inactive")
        found = self.on(node, "find", self.disk, VOLUMES, "-mindepth", "1", "-type", "d", "!", "-name", ".claims")
        self.assertEqual(found.text, "")

    def is_refused(self, text: str, *words: str, node: str = "n1") -> str:
        result = self.restore(*words, node=node, must_succeed=False)
        self.assertIn(text, result.stderr)
        self.assertNotEqual(result.status, 0)
        self.is_untouched(node)
        return result.stderr

    def labels(self) -> list[tuple[str, dict[str, str]]]:
        return sorted((node["Description"]["Hostname"], node["Spec"]["Labels"]) for node in self.bed.get("/nodes"))

    def join(self, node: str) -> Result:
        return self.swarmctl("join", self.swarmctl("token", "worker", "-q").text, node=node)
