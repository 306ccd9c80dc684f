"""Viewers learn nothing of a secret's content."""

import hashlib
import json
import time
from urllib.parse import quote

from harness import IMAGE, ROOT, LabCase
from harness.lab import UnixConnection

DATA = ROOT / "Tests/Unit/CLI/SOPSTests/testdata"
KEY = {"SOPS_AGE_KEY_FILE": str(DATA / "test.key")}
# The value of PASSWORD in the encrypted app.env.
PASSWORD = "correct-horse"
HASH = hashlib.sha256(PASSWORD.encode()).hexdigest()[:8]
LIST = "swarm.stack.encrypted"
WEB = {"image": IMAGE, "command": "sleep 999", "stop_signal": "KILL"}
DECRYPTED = {
    "labels": {"note": "$PASSWORD"},
    "hostname": "$PASSWORD",
    "working_dir": "/$PASSWORD",
    "extra_hosts": ["$PASSWORD:192.0.2.1"],
    "dns_search": "$PASSWORD.test",
}


class Viewers(LabCase):
    workers, at_once, budget_seconds = 1, 3, 80

    def view(self, path: str, node: str = "n1", method: str = "GET", **filters: str) -> tuple[int, str]:
        """Asks the node's socket that can only view."""
        if filters:
            path += "&" if "?" in path else "?"
            path += "filters=" + quote(json.dumps({key: [value] for key, value in filters.items()}))
        connection = UnixConnection(f"/proc/{self.lab.daemon(node)}/root/run/swarm/view/swarm.sock")
        try:
            connection.request(method, path)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        finally:
            connection.close()

    def assert_unseen(self, text: str, node: str) -> None:
        """Reads all that shows the test's service, whose task is on `node`."""
        service = f"{self.name}_web"
        task, events = self.tasks(service)[0]["ID"], f"/events?until={time.time():.3f}"
        paths = ["/services", "/tasks", "/secrets", "/configs", "/networks", "/swarm/http", events]
        paths += [f"/services/{service}/revisions", f"/stacks/{self.name}/revisions", f"/containers/{task}/json"]
        local = ["/containers/json", f"/containers/{task}/json", "/metrics", events]
        for path, place in [(path, "n1") for path in paths] + [(path, node) for path in local]:
            status, answer = self.view(path, place)
            self.assertEqual(status, 200, path)
            self.assertNotIn(text, answer, f"{path} at {place}")

    def encrypted_service(self, node: str) -> dict:
        self.write(".env", (DATA / "encrypted/app.env").read_text())
        deploy = {"labels": {"hook": "http://chat.test/$PASSWORD", "tier": "front"}}
        return WEB | DECRYPTED | {"deploy": deploy | {"placement": {"constraints": [f"node.hostname=={node}"]}}}

    def test_no_route_shows_or_confirms_the_hash_of_a_secret(self) -> None:
        made = {"pw": {"content": PASSWORD}, "fixed": {"content": PASSWORD, "name": f"{self.name}_fixed"}}
        web = WEB | {"secrets": list(made), "configs": list(made)}
        web["deploy"] = {"placement": {"constraints": ["node.hostname==n2"]}}
        self.deploy({"services": {"web": web}, "secrets": made, "configs": made})
        self.assert_unseen(HASH, "n2")
        name = f"{self.name}_pw-{HASH}"
        for kind in ("secrets", "configs"):
            identifier = self.bed.get(f"/{kind}/{name}")["ID"]
            shown = json.loads(self.view(f"/{kind}/{identifier}")[1])["Spec"]["Name"]
            self.assertIn(shown, self.view(f"/services/{self.name}_web")[1])
            self.assertIn(identifier, self.view(f"/{kind}/{shown}")[1])
            for method, end in [("GET", ""), ("DELETE", ""), ("POST", "/update")]:
                self.assertEqual(self.view(f"/{kind}/{name}{end}", method=method)[0], 404, method)
            for guess in [{"name": name[:-1]}, {"names": name}, {"label": f"swarm.stack.content={HASH}"}]:
                self.assertNotIn(self.name, self.view(f"/{kind}", **guess)[1], guess)

    def test_name_that_only_looks_like_a_hash_is_shown(self) -> None:
        name = f"{self.name}_key-20260101"
        self.swarmctl("secret", "create", "--label", f"com.docker.stack.namespace={self.name}", name, "-", input="a")
        self.assertEqual(json.loads(self.view(f"/secrets/{name}")[1])["Spec"]["Name"], name)

    def test_decrypted_settings_are_hidden_on_managers_and_workers(self) -> None:
        result = self.deploy({"services": {"web": self.encrypted_service("n2")}}, **KEY)
        self.assertNotIn("viewers can read", result.output)
        self.assert_unseen(PASSWORD, "n2")
        for path in ("/services", "/tasks", f"/events?until={time.time():.3f}"):
            self.assertIn(self.name, self.view(path, label="tier=front")[1], path)
            self.assertNotIn(self.name, self.view(path, label=f"hook=http://chat.test/{PASSWORD}")[1], path)
        self.assertIn(self.name, self.view("/containers/json", "n2", label="note")[1])
        self.assertNotIn(self.name, self.view("/containers/json", "n2", label=f"note={PASSWORD}")[1])

    def test_service_of_the_last_release_is_hidden_and_keeps_its_task(self) -> None:
        web, service = self.encrypted_service("n1"), f"{self.name}_web"
        web["deploy"] |= {"replicas": 0, "update_config": {"monitor": "1s"}}
        self.deploy({"services": {"web": web}}, **KEY)
        # 0.5.0 gave the list only to the service.
        stored = self.bed.get(f"/services/{service}")
        stored["Spec"]["TaskTemplate"]["ContainerSpec"]["Labels"].pop(LIST, None)
        self.bed.call("POST", f"/services/{service}/update", stored["Spec"], version=stored["Version"]["Index"])
        self.swarmctl("service", "scale", f"{service}=1")
        task = self.tasks(service)[0]["ID"]
        for replicas, verb in [(1, "Unchanged"), (2, "Updating")]:
            web["deploy"]["replicas"] = replicas
            self.assertIn(f"{verb} service", self.deploy({"services": {"web": web}}, **KEY).output)
            self.assertIn(task, [task["ID"] for task in self.tasks(service)])
        self.assert_unseen(PASSWORD, "n1")

    def test_proxy_still_reads_its_labels_and_the_deployment_says_so(self) -> None:
        self.write(".env", (DATA / "encrypted/app.env").read_text())
        label = "traefik.http.middlewares.moved.redirectregex.replacement"
        result = self.deploy({"services": {"web": WEB | {"deploy": {"replicas": 0, "labels": {label: "$URL"}}}}}, **KEY)
        labels = json.loads(self.view(f"/services/{self.name}_web")[1])["Spec"]["Labels"]
        self.assertEqual(labels[label], "postgres://db/shop?a=b")
        self.assertIn(f"viewers can read URL of an encrypted file in services.web.deploy.labels.{label}", result.output)

    def test_secret_made_by_hand_outlasts_its_encrypted_successor(self) -> None:
        self.write(".env", (DATA / "encrypted/app.env").read_text())
        name, label = f"{self.name}_pw-20260101", f"com.docker.stack.namespace={self.name}"
        self.swarmctl("secret", "create", "--label", label, name, "-", input="the only copy")
        web = WEB | {"deploy": {"replicas": 0}, "secrets": ["pw"]}
        self.deploy({"services": {"web": web}, "secrets": {"pw": {"external": True, "name": name}}}, "-d", **KEY)
        # The first revision keeps the secret until it leaves the history.
        for number in range(12):
            services = {"web": web | {"environment": {"VERSION": str(number)}}}
            self.deploy({"services": services, "secrets": {"pw": {"environment": "PASSWORD"}}}, "-d", "--prune", **KEY)
        self.assertNotIn(name, json.dumps(self.bed.get(f"/stacks/{self.name}/revisions")))
        self.assertIn(name, self.swarmctl("secret", "ls").text)

    def test_decrypted_secret_is_unchanged_and_then_pruned(self) -> None:
        self.write(".env", (DATA / "encrypted/app.env").read_text())
        file, made = {"services": {"web": WEB | {"deploy": {"replicas": 0}}}}, {"pw": {"environment": "PASSWORD"}}
        self.deploy(file | {"secrets": made, "configs": made}, **KEY)
        again = self.deploy(file | {"secrets": made, "configs": made}, "--prune", **KEY)
        self.assertNotIn(f"{self.name}_pw", again.output)
        pruned = self.deploy(file, "--prune", **KEY)
        for kind in ("secret", "config"):
            self.assertIn(f"Removing {kind} {self.name}_pw-", pruned.output)
