"""The defaults of web services are never worse than Docker's, and an exported stack keeps them."""

import re
import subprocess
from typing import Any


from harness import IMAGE, LabCase, slow

Keys = dict[str, Any]
EDITION = {"x-swarm-edition": 2027}
QUICK = {"update_config": {"monitor": "1s"}, "rollback_config": {"monitor": "1s"}, "restart_policy": {"delay": "1s"}}
IDLE = {"image": IMAGE, "command": "sleep 999", "stop_signal": "KILL", "deploy": QUICK}
PAIR = {"deploy": QUICK | {"replicas": 2}}
KEEPER = "keeper:1"
START_PAGE = r"""#!/bin/sh
[ -e /data/closed ] && STATUS='503 Closed'
[ -e /data/broken ] && STATUS='500 Broken'
printf 'Status: %s\r\n\r\n' "$$STATUS"
"""
SERVER = "mkdir -p /s/cgi-bin; cd /s; cp /page cgi-bin/index.cgi; chmod +x cgi-bin/*; touch admin; exec httpd -f"
HINT = "stops first in an update"


class SiteCase(LabCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        for node in cls.nodes:
            cls.bed.on(node, "swarmctl", "create", "--name=bare", IMAGE, "true")
            cls.bed.on(node, "swarmctl", "commit", "-c", "VOLUME /data", "bare", KEEPER)

    @property
    def web(self) -> str:
        return f"{self.name}_web"

    def site(self, status: str = "200 OK", **keys: Any) -> Keys:
        web = IDLE | {"command": ["sh", "-c", SERVER], "environment": {"STATUS": status}, "configs": ["page"]}
        web |= {"x-http": {"host": f"{self.name}.test", "port": 80}, "volumes": ["data:/data"]} | keys
        objects = {"configs": {"page": {"content": START_PAGE}}, "volumes": {"data": {}}}
        return {"services": {"web": web}} | objects

    def status(self, path: str = "/") -> int:
        return self.bed.request("n1", 80, path, Host=f"{self.name}.test").status

    def ids(self) -> set[str]:
        return {task["ID"] for task in self.tasks(self.web)}

    def close(self, **keys: Any) -> None:
        self.deploy(self.site(**keys))
        self.swarmctl("exec", f"{self.web}.1", "touch", "/data/closed")
        self.becomes(lambda: (self.status(), self.status("/admin")), (503, 200))

    def returns(self, former: set[str]) -> None:
        self.becomes(lambda: len(self.ids() - former), 1)
        self.becomes(lambda: (self.status(), self.status("/admin")), (503, 200))

    def release_in_vain(self, file: Keys, last_words: str) -> tuple[subprocess.Popen, str]:
        options = ("--resolve-image=never", "--timeout=90s", "-c", self.write("broken.yml", file))
        words = self.command("swarmctl", "stack", "deploy", *options, self.name)
        client, said = self.spawn(words, stderr=subprocess.STDOUT, text=True), ""
        while last_words not in said and (line := client.stdout.readline()):
            said += line
        print(said)
        self.assertIn(last_words, said)
        return client, said

    def end_outage(self, file: Keys) -> None:
        client, said = self.release_in_vain(file, f"{self.web} is down")
        self.assertEqual(self.ids(), set())
        self.swarmctl(*re.search(r"go back now with `swarmctl (.*)`", said)[1].split())
        print(client.stdout.read())
        self.assertEqual(client.wait(), 2)


class WebDefaults(SiteCase):
    at_once, budget_seconds = 7, 80

    def test_replicas_keep_their_anonymous_volumes(self) -> None:
        web = IDLE | PAIR | {"image": KEEPER}
        self.deploy({"services": {"web": web | {"x-swarm-defaults": False}}})
        for slot in "12":
            self.swarmctl("exec", f"{self.web}.{slot}", "touch", f"/data/{slot}")

        def rows(top: Keys, keys: Keys) -> list[str]:
            former = self.ids()
            self.deploy(top | {"services": {"web": web | keys}})
            self.assertFalse(former & self.ids())
            return [self.swarmctl("exec", f"{self.web}.{slot}", "ls", "/data").text for slot in "12"]

        for top, keys in ((EDITION, {}), ({}, {"ports": [f"{self.port}:80"]}), ({}, {"user": "0"})):
            self.assertEqual(rows(top, keys), ["1", "2"])
        self.assertEqual(rows({}, {"x-sticky": False}), ["", ""])

    def test_first_upload_during_an_update_is_kept(self) -> None:
        self.deploy(self.site(image=KEEPER, volumes=[]))
        listing = ("ps", "-q", "--filter", f"name={self.web}")
        old = self.swarmctl(*listing).text
        command = ["sh", "-c", f"until [ -e /data/upload ]; do sleep 1; done; {SERVER}"]
        self.deploy(self.site("202 New", image=KEEPER, volumes=[], command=command), "--detach")
        self.becomes(lambda: len(self.swarmctl(*listing).text.split()), 2)
        self.swarmctl("exec", old, "touch", "/data/upload")
        self.becomes(self.status, 202)
        self.swarmctl("stack", "wait", self.name)

    def test_closed_site_returns_after_a_crash_a_restart_and_a_rollback(self) -> None:
        self.close()
        former = self.ids()
        self.swarmctl("kill", self.swarmctl("ps", "-q", "--filter", f"name={self.web}").text)
        self.returns(former)
        former = self.ids()
        self.swarmctl("service", "update", "--force", self.web)
        self.returns(former)
        self.end_outage(self.site("202 New"))
        self.returns(former)

    def test_restart_into_an_error_serves_but_is_no_success(self) -> None:
        self.deploy(self.site())
        self.swarmctl("exec", f"{self.web}.1", "touch", "/data/broken")
        self.swarmctl("service", "update", "--force", "--detach", self.web)
        self.becomes(lambda: "500 Broken" in self.swarmctl("service", "ps", "--no-trunc", self.web).text, True)
        self.becomes(lambda: self.status("/admin"), 200)
        self.assertEqual(self.bed.get(f"/services/{self.web}")["UpdateStatus"]["State"], "updating")

    def test_outage_is_said_before_and_ends_by_the_advised_command(self) -> None:
        self.assertRegex(self.deploy(self.site(), "--strict").stderr, f"{HINT}.*order to start-first")
        self.swarmctl("exec", f"{self.web}.1", "touch", "/data/upload")
        self.end_outage(self.site("500 Broken"))
        self.becomes(self.status, 200)
        self.assertEqual(self.swarmctl("exec", f"{self.web}.1", "ls", "/data").text, "upload")

    def test_hinted_setting_avoids_the_outage(self) -> None:
        deploy = QUICK | {"update_config": {"order": "start-first", "monitor": "1s"}}
        self.assertNotIn(HINT, self.deploy(self.site(deploy=deploy)).output)
        client, said = self.release_in_vain(self.site("500 Broken", deploy=deploy), "is still serving")
        self.assertEqual(self.status(), 200)
        self.swarmctl("service", "rollback", self.web)
        self.assertNotIn("is down", said + client.stdout.read())

    def test_export_keeps_the_edition_and_changes_nothing(self) -> None:
        file = EDITION | self.site(volumes=[], **PAIR)
        file["services"] |= {"free": IDLE | {"userns_mode": "host", "pids_limit": -1}, "scaled": IDLE}
        self.deploy(file)
        self.swarmctl("service", "scale", f"{self.name}_scaled=2")
        exported = self.swarmctl("stack", "export", self.name)
        self.assertRegex(exported.stdout, r"^x-swarm-edition: \W?2027")
        self.assertEqual(exported.stdout.count("x-swarm-defaults"), 1)
        self.assertNotIn("deploying the file changes", exported.stderr)
        self.assertEqual(self.deploy(exported.stdout, "--strict").stdout.count("Unchanged"), 3)
        self.assertEqual(self.swarmctl("stack", "export", self.name).stdout, exported.stdout)
        self.deploy(exported.stdout.split("\n", 1)[1])
        self.assertNotIn("x-swarm-edition", self.swarmctl("stack", "export", self.name).stdout)

    @slow
    def test_downgrade_of_a_database_is_not_advised(self) -> None:
        volumes = ["data:/var/lib/mysql"]
        self.deploy(self.site(volumes=volumes))
        _, said = self.release_in_vain(self.site("503 Busy", image=KEEPER, volumes=volumes), f"{self.web} is down")
        self.assertNotIn("service rollback", said)

    @slow
    def test_outage_without_a_mistake_is_said(self) -> None:
        self.deploy(self.site())
        self.end_outage(self.site("202 New", command="sleep 999"))
        self.becomes(self.status, 200)

    @slow
    def test_closed_site_returns_after_an_automatic_rollback(self) -> None:
        self.close()
        self.fails_with("rolled back", self.deploy, self.site("202 New", command="false"))
        self.returns(set())


@slow
class WebDefaultsOnTwoNodes(SiteCase):
    workers, budget_seconds = 1, 300

    def test_only_replicas_without_volumes_spread(self) -> None:
        def nodes(key: str) -> int:
            return len({task["NodeID"] for task in self.tasks(f"{self.name}_{key}")})

        services = {"web": IDLE | PAIR | {"image": KEEPER, "command": "sh -c 'touch /data/row; sleep 999'"}}
        services["reader"] = IDLE | PAIR | {"volumes": ["data:/data:ro"]}
        # Its turn comes after that of the others.
        services["free"] = IDLE | PAIR | {"x-rebalance": "130s", "volumes": ["other:/data:ro"]}
        self.swarmctl("node", "update", "--availability=pause", "n2")
        self.deploy({"services": services, "volumes": {"data": {}, "other": {}}})
        self.swarmctl("node", "update", "--availability=active", "n2")
        self.becomes(lambda: nodes("free"), 2, seconds=300)
        self.assertEqual((nodes("web"), nodes("reader")), (1, 1))

    def test_closed_site_returns_after_a_reboot(self) -> None:
        self.close(deploy=QUICK | {"placement": {"constraints": ["node.hostname==n1"]}})
        former = self.ids()
        self.swarmctl("system", "stop")
        self.kill("n1")
        self.start("n1")
        self.returns(former)
        self.bed.wait_for_nodes()

    def test_closed_site_returns_after_the_loss_of_its_node(self) -> None:
        self.swarmctl("node", "update", "--availability=pause", "n1")
        self.deploy(self.site(volumes=[f"{self.folder}:/data:ro"]))
        self.swarmctl("node", "update", "--availability=active", "n1")
        self.write("closed", "")
        former = self.ids()
        self.bed.control("partition", "n2")
        self.returns(former)
