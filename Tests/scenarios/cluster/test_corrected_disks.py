"""The deployment that corrects a service goes through on the disk that this service has filled."""

import shutil
import unittest
from typing import Any

from harness import IMAGE, LabCase, slow
from harness.disks import STATE, replace_disk

# The file system gives back some blocks when it writes its cache.
FILL = "for round in 1 2 3; do yes >>/app.log; sync; done; ! echo >/app.log.1"


@slow
@unittest.skipUnless(shutil.which("mkfs.ext4"), "there is no mkfs.ext4: make test-deps")
class CorrectedDisks(LabCase):
    """Ext4 reserves blocks for root, which the root of a user namespace cannot use."""

    budget_seconds = 120

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        replace_disk(cls.lab, "n1", "ext4", 300, STATE)
        cls.bed.wait_for_nodes()

    def file(self, level: str) -> dict[str, Any]:
        """The edition gives both a user namespace. `web` is updated with `start-first`."""
        both = {"image": IMAGE, "init": True, "environment": {"LEVEL": level}}
        both["deploy"] = {"update_config": {"monitor": "1s"}}
        web = both | {"command": "httpd -f -h /www", "ports": [f"{self.port}:80"], "depends_on": ["jobs"]}
        return {"x-swarm-edition": 2027, "services": {"jobs": both | {"command": "sleep 999"}, "web": web}}

    def free_mebibytes(self) -> int:
        return int(self.on("n1", "df", "--output=avail", "-m", STATE).text.split()[-1])

    def test_either_service_may_have_filled_it(self) -> None:
        self.deploy(self.file("first"))
        for key in ("jobs", "web"):
            with self.subTest(key):
                self.becomes(lambda: len(self.bed.get("/containers/json")), 2)
                self.swarmctl("exec", f"{self.name}_{key}.1", "sh", "-c", FILL)
                self.assertEqual(self.free_mebibytes(), 0)
                self.deploy(self.file(key))
                self.becomes(lambda: self.free_mebibytes() > 100, True)
                self.assertEqual(self.page(), "hello")
