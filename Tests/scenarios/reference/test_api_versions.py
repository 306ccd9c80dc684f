"""Docker's API after 1.51: its additions are served or refused, and a client that negotiates it loses nothing."""

import contextlib
import json
import socket
import time
from pathlib import Path
from typing import Any

from api_versions import DOCKER_29

from harness import LabCase, basic, slow
from harness.case import IMAGE, REQUEST_SECONDS
from harness.commands import Fault

DISK = "/dev/loop0"
SLEEPER = ("--stop-signal=KILL", IMAGE, "sleep", "999")


def fields(value: Any, path: str = "") -> set[str]:
    """The paths of all fields, without the indexes of lists."""
    if isinstance(value, dict):
        return {path}.union(*(fields(inner, f"{path}.{name}") for name, inner in value.items()))
    return {path}.union(*(fields(inner, path) for inner in value)) if isinstance(value, list) else {path}


class VersionCase(LabCase):
    def run_container(self, *options: str) -> None:
        self.swarmctl("run", "--detach", "--name", self.name, *options, *SLEEPER)

    def newest(self, *words: object, **options: Any) -> str:
        if not DOCKER_29.exists():
            self.skipTest("there is no docker 29: make test-deps, with micromamba")
        return self.execute(DOCKER_29, "-H", self.bed.socket(), *words, **options).text


@basic
class APIVersions(VersionCase):
    budget_seconds = 25

    def test_no_field_is_removed(self) -> None:
        self.run_container("--volume", f"{self.name}:/data")
        paths = ["/info", "/system/df", "/system/df?verbose=1", "/containers/json", "/networks/bridge", "/images/json"]
        for path in [*paths, f"/containers/{self.name}/json", f"/images/{IMAGE}/json"]:
            former = fields(self.bed.get(f"/v1.51{path}"))
            for version in ("", *(f"/v1.{minor}" for minor in range(52, 57))):
                self.assertEqual(former - fields(self.bed.get(version + path)), set(), version + path)

    def test_docker_29_prints_the_same_as_with_api_1_51(self) -> None:
        self.assertEqual(self.newest("version", "--format={{.Client.APIVersion}}"), "1.54")
        self.run_container("--volume", f"{self.name}:/data")
        self.swarmctl("run", "--volume=/data", IMAGE, "sh", "-c", "echo a >/data/a; echo bc >/b")
        self.swarmctl("run", "--rm", "--volume=unused:/data", IMAGE, "sh", "-c", "echo def >/data/a")
        for words in (
            ["system", "df"],
            ["system", "df", "--verbose", "--format={{len .Images}} {{len .Containers}} {{len .Volumes}}"],
            ["events", "--since=1", f"--until={time.time()}", f"--filter=container={self.name}"],
            ["image", "ls", "--tree"],
            ["inspect", "--format={{.NetworkSettings.IPAddress}}", self.name],
            ["image", "inspect", "--format={{.Id}} {{.Parent}} {{.Config.User}}", IMAGE],
            ["network", "inspect", "--format={{json .IPAM}} {{json .Containers}}", "bridge"],
        ):
            former = self.newest(*words, DOCKER_API_VERSION="1.51")
            self.assertTrue(former, words)
            self.assertEqual(self.newest(*words), former)

    def test_events_come_as_a_sequence_on_request(self) -> None:
        self.run_container()
        with contextlib.closing(self.lab.api("n1").connection) as connection:
            connection.request("GET", "/v1.52/events?since=1", headers={"Accept": "application/json-seq"})
            answer = connection.getresponse()
            self.assertEqual(answer.headers["Content-Type"], "application/json-seq")
            self.swarmctl("rename", self.name, f"{self.name}-new")
            event = {}
            while event.get("status") != "rename":
                line = answer.readline()
                self.assertEqual(line[:1], b"\x1e")
                event = json.loads(line[1:])
            answer.close()

    def test_networks_count_their_addresses(self) -> None:
        def counts(network: str) -> list[tuple[int, int]]:
            subnets = self.bed.get(f"/v1.52/networks/{network}")["Status"]["IPAM"]["Subnets"]
            return [(subnet["IPsInUse"], subnet["DynamicIPsAvailable"]) for subnet in subnets.values()]

        self.swarmctl("network", "create", "--driver=bridge", "--subnet=10.77.0.0/28", "near")
        self.swarmctl("network", "create", "--driver=overlay", "--subnet=10.77.1.0/28", "far")
        self.becomes(lambda: counts("near") + counts("far"), [(3, 13), (3, 13)])
        self.run_container("--network=near")
        self.swarmctl("create", "--network=near", "--ip=10.77.0.9", *SLEEPER)
        self.swarmctl("service", "create", "--detach", "--network=far", "--replicas=2", *SLEEPER)
        # The service has two tasks and two virtual IPs.
        self.becomes(lambda: counts("near") + counts("far"), [(5, 11), (7, 9)])
        self.assertNotIn("Status", self.bed.get("/v1.51/networks/near"))

    def test_lists_have_health_annotations_and_manifests(self) -> None:
        def health(annotation: str) -> list[str]:
            found = self.bed.get("/v1.56/containers/json", all="1", filters={"annotation": [annotation]})
            return [container["Health"]["Status"] for container in found]

        self.run_container("--annotation=team=a", "--health-cmd=true", "--health-interval=200ms")
        self.becomes(lambda: [health("team"), health("team=a"), health("team=b")], [["healthy"], ["healthy"], []])
        self.swarmctl("stop", self.name)
        self.assertEqual(health("team"), ["none"])
        self.assertEqual(self.bed.get(f"/v1.52/containers/{self.name}/stats", stream="0")["os_type"], "linux")
        self.assertEqual(len(self.bed.get("/v1.54/images/json", identity="1")[0]["Manifests"]), 1)

    def test_update_sets_keeps_and_lifts_the_rate_of_a_disk(self) -> None:
        if not Path(DISK).exists():
            self.skipTest(f"there is no {DISK}")

        def is_limited_after(version: str, rates: object) -> bool:
            self.bed.call("POST", f"/v{version}/containers/{self.name}/update", {"BlkioDeviceReadBps": rates})
            read = "cd /sys/fs/cgroup; cat io.max || cat blkio/blkio.throttle.read_bps_device"
            is_limited = "7654321" in self.swarmctl("exec", self.name, "sh", "-c", read).text
            shown = self.bed.get(f"/containers/{self.name}/json")["HostConfig"]["BlkioDeviceReadBps"]
            self.assertEqual(shown, limit if is_limited else [])
            return is_limited

        limit = [{"Path": DISK, "Rate": 7654321}]
        self.run_container()
        self.assertTrue(is_limited_after("1.55", limit))
        with self.assertRaisesRegex(Fault, "/dev/missing"):
            is_limited_after("1.55", [{"Path": "/dev/missing", "Rate": 1000}])
        self.assertTrue(is_limited_after("1.55", None))
        self.assertTrue(is_limited_after("1.54", []))
        self.assertFalse(is_limited_after("1.55", []))

    def test_connect_applies_the_mac_address(self) -> None:
        self.run_container()
        self.swarmctl("network", "create", "--driver=bridge", self.name)
        request = {"Container": self.name, "EndpointConfig": {"MacAddress": "02:00:00:12:34:56"}}
        self.bed.call("POST", f"/v1.54/networks/{self.name}/connect", request)
        self.assertIn("02:00:00:12:34:56", self.swarmctl("exec", self.name, "ip", "link").text)

    def test_unsupported_additions_are_refused(self) -> None:
        container = {"Image": IMAGE, "Cmd": ["true"]}
        self.bed.call("POST", "/v1.56/containers/create", container | {"HostConfig": {"Umask": None}})
        for umask in (0, 0o77):
            with self.assertRaisesRegex(Fault, "400 .*Umask is not supported"):
                self.bed.call("POST", "/v1.56/containers/create", container | {"HostConfig": {"Umask": umask}})
        with self.assertRaisesRegex(Fault, "501 .*attestations are not stored"):
            self.bed.get(f"/v1.55/images/{IMAGE}/attestations")
        for method, path in (("GET", f"{IMAGE}/get"), ("POST", "load")):
            with self.assertRaisesRegex(Fault, "501 .*several platforms"):
                self.bed.call(method, f"/v1.52/images/{path}?platform=linux/amd64&platform=linux/arm64")

    def test_a_request_without_a_version_meets_no_new_refusal(self) -> None:
        container = {"Image": IMAGE, "Cmd": ["true"], "HostConfig": {"Umask": 0o77}}
        self.assertIn("Umask", str(self.bed.call("POST", "/containers/create", container)["Warnings"]))
        own = self.bed.get(f"/images/{IMAGE}/json")["Architecture"]
        url = f"http://localhost/images/{IMAGE}/get?platform=linux/{own}&platform=linux/s390x&platform=linux/{own}"
        socket = f"{self.lab.folder}/n1/swarm.sock"
        self.execute("curl", "-fsS", "--noproxy", "*", "--unix-socket", socket, "-o", self.folder / "image.tar", url)

    def test_swap_survives_a_client_that_adopts_the_servers_version(self) -> None:
        limits = ["--replicas=0", "--limit-memory=64M", "--memory-swap=32M"]
        self.swarmctl("service", "create", "--detach", "--name", self.name, *limits, *SLEEPER)
        path = f"/v{self.bed.get('/version')['ApiVersion']}/services/{self.name}"
        service = self.bed.get(path)
        swap = service["Spec"]["TaskTemplate"]["Resources"].pop("SwapBytes")
        self.bed.call("POST", f"{path}/update", service["Spec"], version=service["Version"]["Index"])
        self.assertEqual(self.bed.get(path)["Spec"]["TaskTemplate"]["Resources"]["SwapBytes"], swap)

    def test_http_2_is_turned_down_without_a_wait(self) -> None:
        """Since API 1.53 buildx tries HTTP/2 at the socket, and uses `/grpc` once that has failed."""
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(REQUEST_SECONDS)
            connection.connect(self.bed.socket().removeprefix("unix://"))
            connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            self.assertIn(connection.recv(10), (b"", b"HTTP/1.1 4"))


@slow
class NewestClient(VersionCase):
    workers, budget_seconds = 1, 60

    def test_builds_saves_loads_and_composes(self) -> None:
        self.write("Dockerfile", f"FROM {IMAGE}\nRUN echo built >/mark\n")
        for buildkit in ("0", "1"):
            self.newest("build", "--no-cache", "--tag", self.name, ".", DOCKER_BUILDKIT=buildkit)
        self.assertEqual(self.newest("system", "df"), self.newest("system", "df", DOCKER_API_VERSION="1.51"))
        self.newest("save", "--output=image.tar", self.name)
        self.newest("rmi", self.name)
        self.newest("load", "--input=image.tar")
        self.write("compose.yml", {"services": {"show": {"image": self.name, "command": "cat /mark"}}})
        self.assertIn("built", self.newest("compose", "up", "--pull=never"))
        self.newest("compose", "down")

    def test_reaches_a_service_on_another_node(self) -> None:
        options = ["--no-resolve-image", "--constraint=node.hostname==n2", "--limit-memory=64M", "--memory-swap=32M"]
        self.newest("service", "create", "--detach", "--name", self.name, *options, *SLEEPER)
        self.newest("service", "update", "--detach", "--label-add=a=b", self.name)
        self.becomes(lambda: len(self.tasks(self.name)), 1)
        self.assertEqual(self.tasks(self.name)[0]["Spec"]["Resources"]["SwapBytes"], 32 << 20)
        task = f"{self.name}.1"
        self.assertEqual(self.newest("exec", task, "cat", "/www/index.html"), "hello")
        self.assertIn("/ 64MiB", self.newest("stats", "--no-stream", "--format={{.MemUsage}}", task))
