"""What Docker's tools rely on inside containers, in streams, and of ended tasks. oracle has Docker's answers."""

import io
import json
import re
import socket
import tarfile
from collections.abc import Iterator
from typing import Any

from inside import OWN_VAR_LIB

from harness import IMAGE, LabCase, basic

VOLUMES = "/var/lib/docker/volumes"
SOCKET_TIMEOUT_SECONDS = 120


def chunks(connection: socket.socket) -> Iterator[bytes]:
    """The HTTP chunks of an answer."""
    with connection.makefile("rb") as answer:
        while answer.readline().strip():
            pass
        while size := int(answer.readline(), 16):
            yield answer.read(size)
            answer.readline()


class InsideCase(LabCase):
    def create(self, *options: str, script: str = "hostname") -> str:
        """Starts a service, and returns its container."""
        self.docker(
            "service", "create", "--detach", "--name", self.name, "--no-resolve-image", "--stop-signal=KILL",
            "--restart-delay=100ms", *options, IMAGE, "sh", "-c", f"{script}; exec sleep 9999",
        )
        return self.running()

    def containers(self, status: str) -> list[str]:
        filters = {"label": [f"com.docker.swarm.service.name={self.name}"], "status": [status]}
        return [each["Id"] for each in self.bed.get("/containers/json", all=1, filters=json.dumps(filters))]

    def running(self, after: str = "") -> str:
        self.becomes(lambda: [each != after for each in self.containers("running")], [True])
        return self.containers("running")[0]

    def inspect(self, container: str) -> Any:
        return self.bed.get(f"/containers/{container}/json")


@basic
class Inside(InsideCase):
    managers, workers, budget_seconds, at_once = 1, 0, 90, 4

    def request(self, line: str, body: bytes = b"") -> socket.socket:
        connection = self.enterContext(socket.socket(socket.AF_UNIX))
        connection.settimeout(SOCKET_TIMEOUT_SECONDS)
        connection.connect(self.bed.socket().removeprefix("unix://"))
        connection.sendall(f"{line} HTTP/1.1\r\nHost: node.test\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body)
        return connection

    def build(self, step: str) -> socket.socket:
        context = io.BytesIO()
        with tarfile.open(fileobj=context, mode="w") as tar:
            tar.add(self.write("Dockerfile", f"FROM {IMAGE}\nRUN {step}\n"), "Dockerfile")
        return self.request(f"POST /build?t={self.name}&networkmode=none", context.getvalue())

    def top_layer(self) -> list[str]:
        saved = b"".join(chunks(self.request(f"GET /images/{self.name}/get")))
        with tarfile.open(fileobj=io.BytesIO(saved)) as tar:
            layer = json.load(tar.extractfile("manifest.json"))[0]["Layers"][-1]
            with tarfile.open(fileobj=tar.extractfile(layer)) as files:
                return [member.name for member in files if not member.isdir()]

    def test_programs_find_their_container(self) -> None:
        options = ("--read-only", "--user=1000", "--hostname=own")
        for container in (self.docker("run", "-d", *options, IMAGE, "sleep", "9999").text, self.create(*options)):
            script = "test -f /.dockerenv && grep -q proc /etc/mtab && cat /proc/self/mountinfo"
            mounts = self.docker("exec", container, "sh", "-c", script).stdout
            self.assertEqual(re.findall(r"/var/lib/docker/containers/(\w{64})/hostname ", mounts), [container])
            self.assertEqual(self.docker("diff", container).text, "")

    def test_markers_stay_out_of_commits(self) -> None:
        self.docker("run", "--name", self.name, IMAGE, "cp", "/.dockerenv", "/seen")
        self.assertEqual(self.docker("diff", self.name).text, "A /seen")
        self.docker("commit", self.name, self.name)
        self.assertEqual(self.top_layer(), ["seen"])

    def test_own_markers_are_kept(self) -> None:
        list(chunks(self.build("touch /.dockerenv && ln -s /proc/self/mounts /etc/mtab")))
        self.assertEqual(self.top_layer(), [".dockerenv", "etc/mtab"])
        self.assertEqual(self.docker("run", "--rm", self.name, "readlink", "/etc/mtab").text, "/proc/self/mounts")
        self.assertEqual(self.docker("run", "--rm", "-v/etc/hostname:/etc/mtab", IMAGE, "cat", "/etc/mtab").text, "n1")

    def test_each_chunk_is_a_message(self) -> None:
        built = [json.loads(chunk) for chunk in chunks(self.build("seq 50; sleep 3"))]
        self.assertIn("Successfully tagged", built[-1]["stream"])
        pushed = [json.loads(chunk) for chunk in chunks(self.request(f"POST /images/{self.name}/push?tag=latest"))]
        self.assertEqual("{Tag}: digest: {Digest} size: {Size}".format(**pushed[-1]["aux"]), pushed[-2]["status"])
        saved = b"".join(chunks(self.request(f"GET /images/get?names={self.name}&names={IMAGE}")))
        self.assertEqual(len([json.loads(chunk) for chunk in chunks(self.request("POST /images/load", saved))]), 2)

    def test_silent_build_ends_with_its_client(self) -> None:
        def runs() -> bool:
            return self.on("n1", "pgrep", "-fx", "sleep 7654", must_succeed=False).status == 0

        with self.build("exec sleep 7654"):
            self.becomes(runs, True)
        self.becomes(runs, False)

    def test_build_outlives_the_end_of_input(self) -> None:
        connection = self.build("sleep 3")
        answer = chunks(connection)
        next(answer)
        connection.shutdown(socket.SHUT_WR)
        self.assertIn(b"Successfully tagged", b"".join(answer))

    def test_long_line_with_a_time_is_one_frame(self) -> None:
        self.docker("run", "--name", self.name, IMAGE, "printf", r"%040000d\n%020000d", "0", "0")
        log = b"".join(chunks(self.request(f"GET /containers/{self.name}/logs?stdout=1&timestamps=1")))
        sizes = []
        while log:
            end = 8 + int.from_bytes(log[4:8])
            sizes.append(len(log[8:end].partition(b" ")[2]))
            log = log[end:]
        self.assertEqual(sizes, [40001, 20000])


class TaskContainers(InsideCase):
    managers, workers, budget_seconds = 1, 0, 90

    def test_containers_go_and_data_stays(self) -> None:
        # A host name is longer than the short id if that has only digits.
        first = self.create("--mount=dst=/data", script="printf '%.12s\\n' $(hostname)")
        self.docker("exec", first, "touch", "/data/row")
        self.assertIn("while it is running", self.docker("rm", first, must_succeed=False).stderr)
        self.bed.call("POST", f"/containers/{first}/stop")
        self.bed.call("DELETE", f"/containers/{first}", v=1)
        second = self.running(after=first)
        self.swarmctl("rm", "--force", second)
        third = self.running(after=second)
        self.docker("service", "update", "--detach", "--force", self.name)
        last = self.running(after=third)
        self.docker("container", "prune", "--force", "--filter", "label!=com.docker.swarm.task.id")
        self.assertEqual(self.containers("exited"), [third])
        self.assertIn(third, self.docker("system", "prune", "--force", "--volumes").stdout)
        self.kill("n1")
        self.start("n1")
        self.assertEqual((self.running(), self.containers("exited")), (last, []))
        self.assertEqual(self.docker("exec", last, "ls", "/data").text, "row")
        lines = [container[:12] for container in (first, second, third, last)]
        self.becomes(lambda: self.docker("service", "logs", "--raw", self.name).text.split(), lines)
        self.assertEqual(len(self.docker("service", "ps", "--quiet", self.name).text.split()), 4)

    def test_agent_sees_volumes_and_its_endpoint(self) -> None:
        self.kill("n1")
        self.on("n1", "sh", "-ec", OWN_VAR_LIB, self.folder)
        self.start("n1")
        self.bed.wait_for_nodes()
        self.docker("network", "create", "-d", "overlay", "--subnet=10.77.0.0/23", self.name)
        agent = self.create("--network", self.name, f"--mount=type=bind,src={VOLUMES},dst=/v")
        self.docker("run", "--rm", f"-v{self.name}:/d", IMAGE, "sh", "-c", "echo seen >/d/f")
        self.assertEqual(self.docker("exec", agent, "cat", f"/v/{self.name}/_data/f").text, "seen")
        self.assertEqual(self.docker("run", "--rm", f"-v{VOLUMES}/{self.name}/_data/:/d", IMAGE, "ls", "/d").text, "f")
        found = self.inspect(agent)
        endpoint = found["NetworkSettings"]["Networks"][self.name]
        self.assertEqual((endpoint["IPPrefixLen"], len(endpoint["EndpointID"])), (23, 64))
        self.becomes(
            lambda: [each["EndpointID"] for each in self.bed.get(f"/networks/{self.name}")["Containers"].values()],
            [endpoint["EndpointID"]],
        )
        self.assertIn(endpoint["IPAddress"], self.on("n1", "cat", found["HostsPath"]).stdout)
        addresses = self.on("n1", "nsenter", f"--net={found['NetworkSettings']['SandboxKey']}", "ip", "address")
        self.assertIn(f"{endpoint['IPAddress']}/23", addresses.stdout)
        self.on("n1", "mkdir", "-p", f"{VOLUMES}/own")
        self.assertEqual(self.docker("run", "--rm", f"-v{VOLUMES}:/v", IMAGE, "ls", "/v").text, "own")
