"""A service with `network_mode: service:X` is in X's namespace, follows X, and never has another way out."""

import urllib.request
from typing import Any

from harness import IMAGE, Fault, LabCase, eventually, run, slow

QUICK = {"update_config": {"monitor": "1s"}, "restart_policy": {"delay": "1s"}}
# Like wg-quick, it closes the direct way some time after its start, and opens it again when it stops.
VPN = """trap 'ip route del unreachable $$OUT; sleep 1; exit' TERM
until ping -c1 -W1 $$OUT; do sleep 1; done; sleep 1
ip route add unreachable $$OUT; echo nameserver 127.0.0.9 >/etc/resolv.conf; touch /up; sleep 9999 & wait"""
# It counts its starts in /data, and listens at its host name.
APP = """mkdir -p /data; echo -n x >>/data/starts; readlink /proc/self/ns/net >/data/ns
httpd -p $$(hostname -i | cut -d' ' -f1):80 -h /data || exit 1
while :; do ping -c1 -W1 $$OUT >/dev/null 2>&1 && echo LEAK; sleep 0.2; done"""


class SidecarCase(LabCase):
    managers, workers = 1, 2

    def file(self, vpn: dict[str, Any] | None = None, app: dict[str, Any] | None = None) -> dict[str, Any]:
        both = {"image": IMAGE, "init": True, "environment": {"OUT": self.bed.address("n1")}, "deploy": QUICK}
        health = {"test": "test -e /up", "interval": "1s", "start_period": "5m", "start_interval": "500ms"}
        owner = {"command": ["sh", "-c", VPN], "cap_add": ["NET_ADMIN"], "healthcheck": health}
        owner |= {"ports": [f"{self.port}:80"], "container_name": "gluetun"}
        sidecar = {"command": ["sh", "-c", APP], "network_mode": "service:vpn", "container_name": "torrent"}
        sidecar |= {"depends_on": {"vpn": {"condition": "service_healthy"}}}
        services = {"vpn": both | owner | (vpn or {}), "app": both | sidecar | (app or {})}
        return {"services": services, "volumes": {"data": None, "state": None}}

    def task(self, key: str) -> dict[str, Any]:
        tasks = self.tasks(f"{self.name}_{key}")
        self.assertEqual(len(tasks), 1, key)
        return tasks[0]

    def node(self, task: dict[str, Any]) -> str:
        return self.bed.get(f"/nodes/{task['NodeID']}")["Description"]["Hostname"]

    def proc(self, task: dict[str, Any], command: str, path: str) -> str:
        return self.on(self.node(task), command, f"/proc/{task['Status']['ContainerStatus']['PID']}/{path}").text

    def crash(self, task: dict[str, Any]) -> None:
        self.on(self.node(task), "kill", "-9", task["Status"]["ContainerStatus"]["PID"])

    def paired(self, *former: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
        """Waits until the owner's port leads to a sidecar in its namespace, and the former tasks are gone."""

        def check() -> tuple[dict[str, Any], dict[str, Any]]:
            vpn, app = self.task("vpn"), self.task("app")
            self.assertFalse({vpn["ID"], app["ID"]} & {task["ID"] for task in former})
            self.assertEqual(self.page("/ns"), self.proc(vpn, "readlink", "ns/net"))
            return vpn, app

        tasks = eventually(check)
        self.assertNotIn("LEAK", self.swarmctl("service", "logs", f"{self.name}_app").output)
        return tasks

    def tearDown(self) -> None:
        self.swarmctl("stack", "rm", self.name, must_succeed=False)

    def drain(self, node: str) -> None:
        self.addCleanup(self.swarmctl, "node", "update", "--availability=active", node)
        self.swarmctl("node", "update", "--availability=drain", node)


class Sidecars(SidecarCase):
    at_once, budget_seconds = 5, 180

    def test_follows_updates_and_crashes(self) -> None:
        self.deploy(self.file(), "--strict")
        vpn, app = self.paired()
        self.assertEqual(self.proc(app, "cat", "root/etc/resolv.conf"), "nameserver 127.0.0.9")
        self.deploy(self.file({"labels": ["v=2"], "deploy": QUICK | {"update_config": {"order": "start-first"}}}))
        vpn, app = self.paired(vpn, app)
        self.crash(app)
        self.assertEqual(self.paired(app)[0]["ID"], vpn["ID"])
        self.docker("service", "update", "-d", "--restart-condition=none", f"{self.name}_app")
        self.becomes(lambda: self.task("app")["Spec"]["RestartPolicy"]["Condition"], "none")
        self.assertEqual(self.paired()[0]["ID"], vpn["ID"])
        self.crash(vpn)
        self.paired(vpn)

    def test_route_name_hook_and_export(self) -> None:
        hook = ["grep", "127.0.0.9", "/etc/resolv.conf"]
        route = {"x-http": {"host": f"{self.name}.test", "port": 80}}
        file = self.file(route, {"network_mode": "container:gluetun", "x-pre-deploy": hook})
        file["services"]["app"]["labels"] = {
            "traefik.enable": "true",
            "traefik.http.routers.app.rule": f"Host(`own.{self.name}.test`)",
            "traefik.http.services.app.loadbalancer.server.port": "80",
        }
        self.deploy(file | {"x-swarm-edition": 2027, "x-http": "traefik"}, "--strict")

        def visit(prefix: str = "") -> bytes:
            url = f"http://{self.bed.address('n1')}/starts"
            request = urllib.request.Request(url, headers={"Host": f"{prefix}{self.name}.test"})
            try:
                with urllib.request.urlopen(request) as answer:
                    return answer.read()
            except OSError as error:
                raise Fault(error) from None

        self.becomes(visit, b"x")
        self.becomes(lambda: visit("own."), b"x")
        client = ("--mode=replicated-job", "--no-resolve-image", f"--network={self.name}_default", IMAGE)
        self.swarmctl("service", "create", f"--name=of-{self.name}", *client, "wget", "-O-", "http://gluetun/starts")
        self.swarmctl("service", "rm", f"of-{self.name}")
        exported = self.swarmctl("stack", "export", self.name).stdout
        self.assertIn("service:vpn", exported)
        self.assertNotIn("Updating", self.deploy(exported).output)

    @slow
    def test_update_that_closes_the_owners_port_is_rolled_back(self) -> None:
        self.deploy(self.file())
        self.paired()
        with (self.folder / "log").open("w") as log:
            self.spawn(self.command("swarmctl", "service", "logs", "-f", f"{self.name}_app"), stdout=log)
        wrong = {"command": "sh -c 'echo elsewhere; httpd -f -p 99'"}
        wrong |= {"deploy": QUICK | {"labels": {"swarm.readiness.start-period": "5s"}}}
        result = self.deploy(self.file(app=wrong), "--on-failure=rollback", must_succeed=False)
        self.assertNotEqual(result.status, 0, result.output)
        self.assertIn("port 80", result.output)
        self.paired()
        self.assertIn("elsewhere", (self.folder / "log").read_text())

    def test_replicas_pair_by_slot(self) -> None:
        def pairs() -> int:
            vpn, app = (
                {task["Slot"]: self.proc(task, "readlink", "ns/net") for task in self.tasks(f"{self.name}_{key}")}
                for key in ("vpn", "app")
            )
            self.assertEqual(vpn, app)
            return len(set(app.values()))

        self.deploy(self.file({"scale": 4}, {"scale": 4}))
        self.becomes(pairs, 4)
        self.swarmctl("service", "scale", f"{self.name}_vpn=2", f"{self.name}_app=2")
        self.becomes(pairs, 2)
        # A replica without a server leaves its clients to the other.
        self.swarmctl("service", "scale", f"{self.name}_app=1")
        self.becomes(lambda: len({self.page("/ns") for _ in range(20)}), 1)
        self.swarmctl("service", "scale", f"{self.name}_app=2")
        self.becomes(lambda: len({self.page("/ns") for _ in range(20)}), 2)

    def test_deployer_joins_only_what_it_may_reach(self) -> None:
        idle = {"image": IMAGE, "init": True, "command": "sleep 9999", "deploy": QUICK}
        self.deploy({"services": {"admin": idle | {"network_mode": "host"}}}, "-d")
        self.deploy({"services": {"db": idle}}, "-d", stack="bank")
        words = self.swarmctl("user", "add", "team", "--deploy", self.name).stdout.split()

        def team(*command: object) -> str:
            return run(self.lab.swarmctl, *command, must_succeed=False, DOCKER_CONFIG=str(self.folder)).stdout

        team("context", "add", "lab", next(word for word in words if word.startswith("SWMINV-")))
        create = ("--context=lab", "service", "create", "-d", "--no-resolve-image", f"--name={self.name}_guest")
        create += ("--network=none", f"--label=com.docker.stack.namespace={self.name}")
        for owner, refusal in (("bank_db", "stack"), (f"{self.name}_admin", "node's own network")):
            self.assertIn(refusal, team(*create, f"--container-label=swarm.network-of={owner}", IMAGE, "true"))
        self.assertNotIn("_guest", self.swarmctl("service", "ls").stdout)
        path = self.write("team.yml", {"services": {"vpn": idle, "app": idle | {"network_mode": "service:vpn"}}})
        printed = team("--context=lab", "stack", "deploy", "--resolve-image=never", "-c", path, self.name)
        self.assertEqual(len({self.proc(self.task(key), "readlink", "ns/net") for key in ("vpn", "app")}), 1, printed)


@slow
class SidecarsAndNodes(SidecarCase):
    budget_seconds = 400

    def on_workers(self) -> dict[str, Any]:
        return {"volumes": ["data:/data"], "deploy": QUICK | {"placement": {"constraints": ["node.role==worker"]}}}

    def test_restart_of_swarmd_and_drain(self) -> None:
        self.deploy(self.file({"volumes": ["state:/state"]}, self.on_workers()))
        vpn, app = self.paired()
        node = self.node(vpn)
        self.kill(node)
        self.start(node)
        self.assertEqual(self.paired()[1]["ID"], app["ID"])
        self.kill(node)
        self.assertIn("eth", self.proc(app, "cat", "net/route"))
        self.crash(vpn)
        eventually(lambda: self.assertNotIn("eth", self.proc(app, "cat", "net/route")))
        self.start(node)
        vpn, app = self.paired(vpn, app)
        self.drain(node)
        self.paired(vpn, app)
        self.assertEqual(self.page("/starts"), "xxx")

    @slow
    def test_owner_stays_and_moves_with_the_sidecars_volume(self) -> None:
        file = self.file(app=self.on_workers())
        self.deploy(file)
        vpn, app = self.paired()
        node = self.node(vpn)
        self.kill(node)
        self.becomes(lambda: self.bed.get(f"/nodes/{node}")["Status"]["State"], "down")
        self.start(node)
        self.bed.wait_for_nodes()
        self.assertEqual(self.paired()[1]["ID"], app["ID"])
        self.swarmctl("system", "stop", node=node)
        self.kill(node)
        self.start(node)
        vpn, app = self.paired(vpn, app)
        self.assertEqual((self.node(vpn), self.page("/starts")), (node, "xx"))
        self.drain(node)
        self.paired(vpn, app)
        self.swarmctl("node", "update", "--availability=active", node)
        self.swarmctl("stack", "rm", self.name)
        self.deploy(file)
        self.paired()
        self.assertEqual(self.page("/starts"), "xxxx")

    @slow
    def test_drain_without_volumes(self) -> None:
        self.deploy(self.file())
        vpn, app = self.paired()
        self.drain(self.node(vpn))
        self.paired(vpn, app)

    @slow
    def test_owner_goes_to_the_sidecars_file(self) -> None:
        disk = self.folder / "disk"
        disk.mkdir()
        for node in ("n1", "n2", "n3"):
            self.on(node, "sh", "-c", f"mount -t tmpfs tmpfs {disk} && touch {disk}/{node}")
            self.addCleanup(self.on, node, "umount", "-l", disk)
        for node in ("n2", "n3"):
            self.deploy(self.file(app={"volumes": [f"{disk}/{node}:/key:ro"]}))
            self.assertEqual(self.node(self.paired()[0]), node)
        # An owner with data has to start there.
        for node in ("n1", "n2"):
            self.swarmctl("stack", "rm", self.name)
            self.on("n1", "rm", "-rf", disk / "state-n1", disk / "data-n1")
            own = {"volumes": [f"{disk}/state-{node}:/state"]}
            self.deploy(self.file(own, {"volumes": [f"{disk}/{node}:/key:ro", f"{disk}/data-{node}:/data"]}))
            self.assertEqual(self.node(self.paired()[0]), node)


class NetworkModeBesideNetworks(LabCase):
    def test_networks_win_with_a_warning(self) -> None:
        web = {"image": IMAGE, "init": True, "command": "httpd -f -h /www", "ports": [f"{self.port}:80"]}
        web |= {"network_mode": "service:vpn", "networks": ["default"]}
        self.assertIn("network_mode is not supported and ignored", self.deploy({"services": {"web": web}}, "-d").output)
        self.becomes(self.page, "hello")
