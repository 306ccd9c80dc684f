"""A deployment's hook starts once, whatever happens to its node."""

import subprocess

from harness import IMAGE, LabCase, slow
from harness.commands import TIMEOUT_SECONDS


@slow
class InterruptedHooks(LabCase):
    managers, workers, budget_seconds = 1, 3, 90

    def begin(self, *options: str) -> tuple[subprocess.Popen, str]:
        """Returns the client, and the node on which its hook waits for the file `go`."""
        web = {
            "image": IMAGE,
            "init": True,
            "command": "sleep 1000",
            "volumes": [f"{self.folder}:/out"],
            "environment": {"NODE": "{{.Node.Hostname}}"},
            "x-pre-deploy": ["sh", "-c", "echo $$NODE >>/out/starts; until [ -e /out/go ]; do sleep 0.1; done"],
            "deploy": {"placement": {"constraints": ["node.role == worker"]}},
        }
        self.write("starts", "")
        path = self.write("shop.yml", {"services": {"web": web}})
        words = ["stack", "deploy", "--resolve-image=never", "-c", path, *options, self.name]
        client = self.spawn(self.command("swarmctl", *words), stderr=subprocess.STDOUT, text=True)
        self.becomes(lambda: len(self.starts()), 1)
        return client, self.starts()[0]

    def starts(self) -> list[str]:
        return (self.folder / "starts").read_text().split()

    def test_drain_lets_the_hook_end(self) -> None:
        client, node = self.begin()
        # The end of this task shows that the drain has reached the node.
        options = ["--name", "witness", "--init", "--no-resolve-image", "--constraint", f"node.hostname=={node}"]
        self.swarmctl("service", "create", *options, IMAGE, "sleep", "1000")
        self.docker("node", "update", "--availability", "drain", node)
        self.becomes(lambda: self.docker("ps", "-q", "--filter", "name=witness", node=node).text, "")
        self.write("go", "")
        output = client.communicate(timeout=TIMEOUT_SECONDS)[0]
        self.assertEqual((client.returncode, self.starts()), (0, [node]), output)

    def test_removed_node_fails_the_deployment(self) -> None:
        client, node = self.begin("--timeout", "100s")
        self.addCleanup(self.write, "go", "")
        self.kill(node)
        self.docker("node", "rm", "--force", node)
        self.becomes(lambda: client.poll() is not None or len(self.starts()) > 1, True)
        self.assertEqual(self.starts(), [node])
        self.assertIn("may have run in whole or in part", client.communicate()[0])
        self.assertNotEqual(client.returncode, 0)
