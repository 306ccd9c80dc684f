"""What the tests of habits share. A habit is an ordinary way of working, which no guard may stop."""

from typing import Any

from harness import IMAGE, LabCase, Result, eventually

# Each version V leaves a file of its name in the folder DATA. Its page then shows the version and that folder:
# "v2: v1 v2" if the second version has the data of the first, and "v2: v2" if it has started empty.
PROGRAM = """
mkdir -p $DATA && echo rows >$DATA/$V || exit
echo $V: $(ls $DATA) >/www/index.html
exec httpd -f -p ${PORT:-80} -h /www
"""
# Both images run that program, and declare DATA as a volume. The managers take the second for a database server.
APP, DATABASE = "app:1", "postgres:16"
DATA = {APP: "/data", DATABASE: "/var/lib/postgresql/data"}


def on_node(node: str) -> dict[str, Any]:
    return {"constraints": [f"node.hostname=={node}"]}


def with_docker(test: Any) -> Any:
    """Lets the person of this habit use Docker's client instead of swarmctl."""
    test.client = "docker"
    return test


class HabitCase(LabCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        (cls.bed.work / "image").mkdir()
        (cls.bed.work / "image/start").write_text(PROGRAM)
        for image, data in DATA.items():
            lines = [f"FROM {IMAGE}", "COPY start /", f"ENV DATA={data}", f"VOLUME {data}", 'CMD ["sh", "/start"]']
            (cls.bed.work / "image/Dockerfile").write_text("\n".join(lines))
            cls.lab.on("n1", "build", "-q", "-t", image, str(cls.bed.work / "image"))
        archive = str(cls.bed.work / "images.tar")
        cls.lab.on("n1", "save", "-o", archive, *DATA)
        for node in cls.nodes[1:]:
            cls.lab.on(node, "load", "-i", archive)

    def setUp(self) -> None:
        self.tool = getattr(getattr(self, self._testMethodName), "client", "swarmctl")
        # What `up` calls its service and its volume.
        self.web, self.data = f"{self.name}_web", f"{self.name}_data"
        self.other_port = self.port + 1000

    def type(self, *words: object, **options: Any) -> Result:
        return self.client(self.tool, *words, **options)

    def service(self, version: str, image: str = APP, node: str = "n1", port: int = 0, **keys: Any) -> dict[str, Any]:
        """A service of a compose file, with a published port and the volume `data`. Without a node, it runs on any."""
        deploy = {"update_config": {"monitor": "1s"}, "rollback_config": {"monitor": "1s"}}
        deploy |= {"restart_policy": {"delay": "1s"}, "placement": on_node(node) if node else {}}
        return {
            "image": image,
            "init": True,
            "environment": {"V": version} | keys.pop("environment", {}),
            "ports": [f"{port or self.port}:80"],
            "volumes": [f"data:{DATA[image]}"],
            "deploy": deploy | keys.pop("deploy", {}),
        } | keys

    def up(self, *words: str, stack: str = "", volume: dict[str, Any] | None = None, **services: Any) -> Result:
        file = {"version": "3.8", "services": services, "volumes": {"data": volume or {}}}
        return self.deploy(file, *words, stack=stack, client=self.tool)

    def update(self, *words: str) -> Result:
        return self.type("service", "update", "--quiet", "--no-resolve-image", *words, self.web)

    def shows(self, text: str, port: int = 0) -> None:
        self.becomes(lambda: self.page(port=port), text)

    def settle(self, service: str) -> None:
        """Waits until the managers know that the service runs and has written its data. Only then do guards act."""

        def check() -> None:
            self.assertTrue(self.tasks(service), f"no task of {service} runs")
            if self.bed.get("/nodes/n1")["Description"]["Engine"]["EngineVersion"].startswith("0.4."):
                self.assertIn(
                    service, [name for row in self.bed.get("/swarm/volumes")["Volumes"] for name in row["Services"]]
                )
            else:
                slots = self.bed.get("/swarm/volumes/slots", filters={"service": [service]})
                self.assertEqual({slot["Written"] for slot in slots}, {True})

        eventually(check)

    def begin(self, volume: dict[str, Any] | None = None, **keys: Any) -> None:
        """Where most habits start: version v1 of the service `web` is in use."""
        self.up(web=self.service("v1", **keys), volume=volume)
        self.shows("v1: v1")
        self.settle(self.web)

    def containers(self, service: str, node: str = "n1") -> list[str]:
        filters = {"label": [f"com.docker.swarm.service.name={service}"]}
        return [row["Id"] for row in self.bed.get("/containers/json", node, filters=filters)]

    def container(self, service: str) -> str:
        self.becomes(lambda: len(self.containers(service)), 1)
        return self.containers(service)[0]

    def stop(self, node: str = "n1") -> None:
        self.type("service", "scale", "--detach", f"{self.web}=0")
        self.becomes(lambda: self.containers(self.web, node), [])

    def resume(self, version: str, *words: str) -> None:
        self.update("--replicas=1", f"--env-add=V={version}", *words)

    def down(self) -> None:
        """Removes the stack, and waits until it is gone, which Docker's client does not."""
        self.type("stack", "rm", self.name)
        filters = {"label": [f"com.docker.stack.namespace={self.name}"]}
        self.becomes(lambda: self.bed.get("/networks", filters=filters) + self.containers(self.web), [])

    def remove_volume(self, name: str, node: str = "n1") -> None:
        """The containers of ended tasks hold a volume for a moment."""
        eventually(lambda: self.type("volume", "rm", name, node=node))

    def by_hand(self, script: str, *mounts: str, node: str = "n1") -> str:
        """Runs a script in a container with these mounts, and with the test's folder at /here."""
        options = [f"--volume={mount}" for mount in (*mounts, f"{self.folder}:/here")]
        return self.type("run", "--rm", "--network=none", *options, IMAGE, "sh", "-ec", script, node=node).text

    def mountpoint(self) -> str:
        return self.type("volume", "inspect", "--format={{.Mountpoint}}", self.data).text
