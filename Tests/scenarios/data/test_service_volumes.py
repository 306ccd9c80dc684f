"""The volumes of services: how long they are mounted, and how tasks stay with their data."""

from harness import IMAGE, eventually
from harness.apps import AppCase, pinned_to
from harness.disks import VOLUMES
from harness.network_checks import SLEEPER


class ServiceVolumes(AppCase):
    workers, budget_seconds = 2, 120

    def read(self, node: str, volume: str, file: str) -> str:
        return self.on(node, "cat", f"{VOLUMES}/{volume}/_data/{file}").stdout

    def node_of(self, service: str) -> str:
        nodes = self.task_nodes(service)
        self.assertEqual(len(nodes), 1, f"{service} runs on {nodes}")
        return nodes[0]

    def drain(self, node: str, service: str) -> None:
        """The command must name the service, whose data is on the node."""
        self.assertIn(service, self.swarmctl("node", "update", "--availability=drain", node).stderr)

    def test_volume_stays_mounted_until_its_last_container_is_removed(self) -> None:
        """This holds for services and plain containers alike, and across a restart of the daemon."""

        def mounts() -> int:
            return self.on("n2", "cat", "/proc/mounts").stdout.count("/volumes/memory/_data ")

        mount = "type=volume,src=memory,dst=/m,volume-label=kind=fast"
        mount += ",volume-opt=type=tmpfs,volume-opt=device=tmpfs,volume-opt=size=1m"
        script = "grep ' /m ' /proc/mounts; echo here >/m/file; exec sleep 1000"
        self.create_service("memory", "--init", pinned_to("n2"), "--mount", mount, IMAGE, "sh", "-c", script)
        self.await_log("memory", "size=1024k")
        self.assertEqual(mounts(), 1)
        self.assertEqual(self.swarmctl("volume", "ls", "--quiet", "--filter=label=kind=fast", node="n2").text, "memory")
        self.restart_worker("n2")
        self.swarmctl("run", "--detach", "--init", "--name=reader", "-v", "memory:/x", *SLEEPER, node="n2")
        self.swarmctl("service", "rm", "memory")
        self.assertEqual(self.inside("reader", "cat /x/file", node="n2"), "here")
        eventually(lambda: self.fails_with("in use by reader", self.swarmctl, "volume", "rm", "memory", node="n2"))
        self.assertEqual(mounts(), 1)
        self.swarmctl("rm", "--force", "reader", node="n2")
        self.assertEqual(mounts(), 0)
        self.swarmctl("volume", "rm", "memory", node="n2")

    def test_task_stays_on_the_node_of_its_named_volume(self) -> None:
        """The compose file has no placement constraints."""
        processors = self.bed.get("/nodes/n2")["Description"]["Resources"]["NanoCPUs"] / 1e9
        db = {"image": IMAGE, "init": True, "command": ["sh", "-c", 'echo "$$ROW" >>/data/rows; exec sleep 1000']}
        resources = {"reservations": {"cpus": f"{processors * 0.6:.2f}"}}
        db |= {"volumes": ["data:/data"], "deploy": {"resources": resources, "update_config": {"monitor": "0s"}}}

        def deploy(row: str) -> None:
            file = {"services": {"db": db | {"environment": {"ROW": row}}}, "volumes": {"data": {}}}
            self.deploy(file, "--quiet", stack="rows")

        def rows() -> str:
            return self.read(self.node_of("rows_db"), "rows_data", "rows")

        deploy("one")
        node = self.node_of("rows_db")
        # From now on other nodes have more free CPU.
        self.create_service("busy", "--init", pinned_to(node), f"--reserve-cpu={processors * 0.2:.2f}", *SLEEPER)
        deploy("two")
        self.assertEqual(rows(), "one\ntwo\n")
        self.swarmctl("stack", "rm", "rows")
        deploy("three")
        self.assertEqual(rows(), "one\ntwo\nthree\n")
        self.drain(node, "rows_db")
        # The task takes its volume along, and the former node keeps only an old copy.
        self.becomes(rows, "one\ntwo\nthree\nthree\n")
        successor = self.node_of("rows_db")
        self.assertNotEqual(successor, node)
        self.swarmctl("node", "update", "--availability=active", node)
        self.swarmctl("stack", "rm", "rows")
        self.swarmctl("service", "rm", "busy")
        self.becomes(lambda: ["-old-" in name for name in self.volume_names(node, name=["rows_data"])], [True])
        self.swarmctl("volume", "rm", "rows_data", node=successor)

    def test_volume_that_the_image_declares_keeps_its_data_across_tasks(self) -> None:
        def rows(node: str) -> str:
            self.assertEqual(self.node_of("unnamed"), node)
            volumes = self.volume_names(node, label=["swarm.volume.target=/rows"])
            self.assertEqual(len(volumes), 1, volumes)
            return self.read(node, volumes[0], "all")

        for node in self.nodes:
            self.swarmctl("image", "import", self.image_archive, "rows:1", "--change=VOLUME /rows", node=node)
        command = ["sh", "-c", "echo $ROW >>/rows/all; exec sleep 1000"]
        self.create_service("unnamed", "--init", "--update-monitor=0s", "--env=ROW=one", "rows:1", *command)
        first = self.node_of("unnamed")
        self.update_service("unnamed", "--env-add=ROW=two")
        self.becomes(lambda: rows(first), "one\ntwo\n")
        self.drain(first, "unnamed")
        self.swarmctl("volume", "prune", "--force", node=first)
        eventually(lambda: self.assertNotEqual(self.node_of("unnamed"), first))
        self.swarmctl("node", "update", "--availability=active", first)
        second = self.node_of("unnamed")
        self.becomes(lambda: rows(second), "one\ntwo\ntwo\n")

        def left() -> list[str]:
            return self.volume_names(second, label=["com.docker.swarm.service.name=unnamed"])

        def left_by_a_prune() -> list[str]:
            self.swarmctl("volume", "prune", "--force", node=second)
            return left()

        self.swarmctl("service", "rm", "unnamed")
        self.assertNotEqual(left(), [], "the service may have been removed by mistake")
        self.becomes(left_by_a_prune, [])

    def test_volume_with_data_is_not_redefined_as_a_mount(self) -> None:
        """The mount would hide the directory's data."""
        mount = "--mount=type=volume,src=folder,dst=/f"
        command = ["sh", "-c", "echo kept >/f/file; exec sleep 1000"]
        self.create_service("folder", "--init", pinned_to("n2"), mount, IMAGE, *command)
        self.becomes(lambda: self.read("n2", "folder", "file"), "kept\n")
        self.swarmctl("service", "rm", "folder")
        mount += ",volume-opt=type=none,volume-opt=o=bind,volume-opt=device=/usr"
        self.create_service("folder", "--detach", pinned_to("n2"), mount, *SLEEPER)
        self.await_task_error("folder", f"cp -a {VOLUMES}/folder/_data/. ")
        self.swarmctl("service", "rm", "folder")
        self.assertEqual(self.read("n2", "folder", "file"), "kept\n")
        self.swarmctl("volume", "rm", "folder", node="n2")
