"""A small shop loses no request, and is never left half way, whoever dies during its deployments."""

import itertools
import os
import threading

from harness import IMAGE, LabCase, slow
from harness.kills import KillTrial

ROUNDS, SEED = int(os.environ.get("ROUNDS", "20")), int(os.environ.get("SEED", "1"))
REQUEST_PAUSE_SECONDS = 0.02
# The server answers the requests that it has accepted before it ends.
SERVER = "[ -z \"$$CRASH\" ] || exit 1; trap 'sleep 1; exit 0' TERM; httpd -f -h /www & wait"


@slow
class KilledDeployments(LabCase):
    managers, budget_seconds = 3, 600

    def arguments(self, hook_url: str, release: int, is_broken: bool) -> list[str]:
        rollout = {"order": "start-first", "parallelism": 0, "monitor": "1s"}
        part = {
            "image": IMAGE,
            "command": ["sh", "-c", SERVER],
            "environment": {"RELEASE": str(release), "CRASH": ""},
            "healthcheck": {"test": "wget -q -O /dev/null http://127.0.0.1/", "interval": "1s", "start_period": "1m"},
            "deploy": {"update_config": rollout, "rollback_config": rollout},
        }
        web = part | {"ports": [f"{self.port}:80"], "depends_on": {"api": {"condition": "service_healthy"}}}
        web |= {"x-pre-deploy": ["sh", "-c", f"wget -q -O /dev/null {hook_url}$$RELEASE && sleep 1"]}
        worker = part | {"depends_on": ["web"], "environment": {"RELEASE": str(release), "CRASH": "1" * is_broken}}
        path = self.write("shop.yml", {"services": {"api": part, "web": web, "worker": worker}})
        return ["--resolve-image=never", "-c", str(path)]

    def test_no_request_is_lost_and_no_stack_is_left_half_way(self) -> None:
        is_over, answers = threading.Event(), []

        def visit() -> None:
            for node in itertools.cycle(self.nodes):
                if is_over.wait(REQUEST_PAUSE_SECONDS):
                    return
                try:
                    answers.append(self.page(node=node))
                except AssertionError as fault:
                    answers.append(str(fault))

        with KillTrial(self.bed, self.name, SEED) as trial:
            self.swarmctl("stack", "deploy", *self.arguments(trial.hook_url, 0, False), self.name)
            self.becomes(lambda: {self.page(node=node) for node in self.nodes}, {"hello"})
            visitor = threading.Thread(target=visit)
            visitor.start()
            try:
                trial.run(lambda *release: self.arguments(trial.hook_url, *release), ROUNDS)
            finally:
                is_over.set()
                visitor.join()
        print(f"{len(answers)} requests, kills: {dict(trial.kills)}")
        self.assertEqual(set(answers), {"hello"})
