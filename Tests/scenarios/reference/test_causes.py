"""Errors state their causes and their quotes, also across nodes."""

import json
import re

from harness import IMAGE, LabCase, basic, eventually

PROGRAM = "/hunter2"


@basic
class Causes(LabCase):
    managers, workers, budget_seconds = 1, 1, 60

    def test_error_response_has_dockers_body_and_a_cause(self) -> None:
        socket = self.bed.socket("n1").removeprefix("unix://")
        answer = self.execute("curl", "-si", "--unix-socket", socket, "http://n1/containers/none/json").text
        fields = dict(re.findall(r"(?im)^(swarm-cause[a-z-]*): (\S+)", answer.lower()))
        self.assertEqual(fields, {"swarm-cause": "no-such-container", "swarm-cause-subject": "none"})
        self.assertEqual(json.loads(answer.splitlines()[-1]), {"message": "No such container: none"})

    def test_viewer_does_not_get_the_program_of_a_failed_update(self) -> None:
        def file(command: str) -> dict[str, object]:
            update = {"monitor": "1s", "failure_action": "pause"}
            deploy = {"placement": {"constraints": ["node.role==worker"]}, "update_config": update}
            return {"services": {"web": {"image": IMAGE, "command": command, "stop_signal": "KILL", "deploy": deploy}}}

        invitation = self.swarmctl("user", "add", "-q", "vic", "--view", self.name).text
        home = {"DOCKER_CONFIG": str(self.folder / "vic")}
        self.execute(self.lab.swarmctl, "context", "add", "vic", invitation, **home)
        self.deploy(file("sleep 300"))
        self.deploy(file(PROGRAM), must_succeed=False)
        service = f"{self.name}_web"

        def check() -> None:
            for words in (
                ("service", "inspect", "--format", "{{.UpdateStatus.Message}}", service),
                ("service", "ps", "--no-trunc", "--format", "{{.Error}}", service),
                ("events", "--since", "1h", "--until", "0s"),
                ("status",),
            ):
                self.assertIn(f"exec {PROGRAM}: no such file", self.swarmctl(*words, must_succeed=False).stdout)
                seen = self.execute(self.lab.swarmctl, "--context", "vic", *words, must_succeed=False, **home).output
                self.assertIn("exec: (hidden)", seen)
                self.assertNotIn(PROGRAM, seen)

        eventually(check)
