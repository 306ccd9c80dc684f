"""Ordinary habits, which no guard may stop."""

from harness import IMAGE, LabCase


class Releases(LabCase):
    managers, workers, budget_seconds, at_once = 1, 1, 60, 2

    def release(self, client: str) -> None:
        for version in ("one", "two"):
            command = ["sh", "-c", f"echo {version} >/www/index.html; exec httpd -f -h /www"]
            web = {"image": IMAGE, "init": True, "command": command, "ports": [f"{self.port}:80"]}
            self.deploy({"services": {"web": web}}, client=client)
            self.becomes(self.page, version)
        self.assertEqual(self.on("n2", "hostname").text, "n2")

    def test_next_release(self) -> None:
        self.release("swarmctl")

    def test_next_release_with_docker(self) -> None:
        self.release("docker")
