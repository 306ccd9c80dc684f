"""Calls to nodes behind NAT: logs, exec, files, images, moves, standby copies and backups."""

import os
import time

from harness import IMAGE, LabCase, Testbed, eventually, networks, slow

# Each start adds its node to /data/starts, and logs the whole list.
RECORD = "echo $NODE >>/data/starts; echo $(cat /data/starts); exec sleep 1d"
RECOVERY_SECONDS = 30
# Longer than a lease.
LEASE_SECONDS = 22


class Calls:
    def create(self, *nodes: str, image: str = IMAGE, mount: str = "") -> None:
        """Starts a task on the first node. It may move to the others."""
        self.swarmctl("node", "update", "--label-add", f"{self.name}=yes", nodes[0])
        options = ["--name", self.name, "--constraint", f"node.labels.{self.name}==yes"]
        options += ["--mount", f"src={self.name},dst=/data{mount}", "--env=NODE={{.Node.Hostname}}"]
        self.swarmctl("service", "create", "-d", "--init", "--no-resolve-image", *options, image, "sh", "-c", RECORD)
        self.becomes(lambda: len(self.tasks(self.name)), 1)
        for node in nodes[1:]:
            self.swarmctl("node", "update", "--label-add", f"{self.name}=yes", node)

    def inside(self, *command: str, **options: object) -> str:
        return self.swarmctl("exec", f"{self.name}.1", *command, **options).text

    def starts(self, node: str = "n1") -> list[str]:
        return self.inside("cat", "/data/starts", node=node).split()

    def logs(self, node: str = "n1") -> str:
        return self.swarmctl("service", "logs", "--raw", self.name, node=node).text

    def await_copy(self, node: str, text: str) -> None:
        self.inside("sh", "-c", f"echo {text} >/data/note")
        self.becomes(lambda: self.on(node, "cat", f"/var/lib/swarm/volumes/{self.name}/_data/note").text, text)

    def move_with_data(self, source: str, target: str) -> None:
        self.create(source, target)
        digest = self.inside("sh", "-c", "head -c 8000000 /dev/urandom >/data/file; md5sum /data/file")
        self.swarmctl("volume", "move", self.name, target)
        self.becomes(self.starts, [source, target])
        self.assertEqual(self.inside("md5sum", "/data/file"), digest)


@slow
class CallsToHomes(Calls, LabCase):
    managers, workers, at_once = 1, 2, 3
    profile = networks.TwoHomes()

    def test_logs_exit_codes_and_files_come_from_a_home(self) -> None:
        self.create("n3")
        self.becomes(self.logs, "n3")
        self.assertEqual(self.swarmctl("exec", f"{self.name}.1", "sh", "-c", "exit 7", must_succeed=False).status, 7)
        data = os.urandom(8 << 20)
        (self.folder / "sent").write_bytes(data)
        self.swarmctl("cp", "sent", f"{self.name}.1:/file")
        self.swarmctl("cp", f"{self.name}.1:/file", "received")
        self.assertTrue((self.folder / "received").read_bytes() == data)

    def test_volume_moves_between_homes_with_the_same_private_address(self) -> None:
        self.move_with_data("n2", "n3")

    @slow
    def test_volume_at_home_is_backed_up_and_restored(self) -> None:
        self.swarmctl("volume", "repository", "add", self.folder / "repository")
        self.create("n2", mount=f",volume-label=swarm.backup={self.folder}/repository")
        self.becomes(self.starts, ["n2"])
        self.swarmctl("volume", "backup", self.name)
        self.swarmctl("volume", "restore", f"n2/{self.name}", "--as", "restored")
        self.assertEqual(self.on("n2", "cat", "/var/lib/swarm/volumes/restored/_data/starts").text, "n2")


@slow
class HomesInTrouble(Calls, LabCase):
    managers, workers, budget_seconds = 1, 2, 250
    profile = networks.TwoHomes()

    def tearDown(self) -> None:
        self.swarmctl("service", "rm", self.name)

    def test_reader_that_pauses_holds_back_only_its_own_program(self) -> None:
        self.create("n2")
        size = 200 << 20
        script = f"head -c {size} /dev/zero; touch /data/written"
        reader = self.spawn(self.command("swarmctl", "exec", f"{self.name}.1", "sh", "-c", script))
        received = len(reader.stdout.read(1))
        # Longer than any timeout for a silent peer.
        end = time.monotonic() + 15
        while time.monotonic() < end:
            self.assertEqual(self.inside("sh", "-c", "sleep 1; ls /data"), "starts")
        while piece := reader.stdout.read(1 << 20):
            received += len(piece)
        self.assertEqual((received, reader.wait()), (size, 0))

    def test_router_that_forgets_or_moves_is_survived(self) -> None:
        self.create("n2", "n3", mount=",volume-label=swarm.standby=1s")
        self.await_copy("n3", "before")
        for node in ("n3", "n2"):
            for trouble in (self.profile.forget, self.profile.renumber):
                self.becomes(self.logs, "n2")
                trouble(self.bed, node)
                began = time.monotonic()
                self.becomes(self.starts, ["n2"])
                self.becomes(self.logs, "n2")
                self.await_copy("n3", f"{node}-{trouble.__name__}")
                self.assertLess(time.monotonic() - began, RECOVERY_SECONDS, (node, trouble.__name__))

    def test_copy_gets_its_image_from_the_other_home_and_takes_over(self) -> None:
        # No registry listens there.
        image = "127.0.0.1:1/homemade:1"
        self.swarmctl("import", "--change", "ENV MADE=home", self.image_archive, image, node="n2")
        self.create("n2", "n3", image=image, mount=",volume-label=swarm.standby=1s")
        self.await_copy("n3", "last")
        eventually(lambda: self.swarmctl("image", "inspect", image, node="n3"))
        self.await_copy("n3", "very-last")
        shell = self.spawn(self.command("swarmctl", "exec", f"{self.name}.1", "sh", "-c", "echo; sleep 1d"))
        shell.stdout.readline()
        networks.on_router(self.bed, "n2", "ip link set wan down")
        self.assertIn("cannot be reached", self.swarmctl("exec", f"{self.name}.1", "true", must_succeed=False).stderr)
        self.assertNotEqual(shell.wait(15), 0)
        self.becomes(self.starts, ["n2", "n3"])
        self.assertEqual(self.inside("cat", "/data/note"), "very-last")


@slow
class HomesOfThreeManagers(Calls, LabCase):
    managers, workers, budget_seconds = 3, 2, 200
    profile = networks.TwoHomes()

    def test_calls_outlast_the_leader_and_leases_the_majority(self) -> None:
        self.create("n4", "n5", mount=",volume-label=swarm.standby=1s")
        self.await_copy("n5", "before")
        managers = self.nodes[:3]
        for manager in managers:
            self.assertEqual((self.starts(manager), self.logs(manager)), (["n4"], "n4"))
        leader = self.lab.leader()
        managers.remove(leader)
        self.kill(leader)
        for manager in managers:
            self.becomes(lambda at=manager: (self.starts(at), self.logs(at)), (["n4"], "n4"), RECOVERY_SECONDS)
        container = self.swarmctl("ps", "-q", node="n4").text
        self.kill(managers[0])
        self.swarmctl("exec", container, "sleep", LEASE_SECONDS, node="n4")
        self.kill("n5")
        self.swarmctl("exec", container, "sleep", LEASE_SECONDS, node="n4")


class OneHome(networks.NetworkProfile):
    """n2 and n3 are behind one router, which forwards the nodes' port to n2."""

    def wire(self, bed: Testbed) -> None:
        inward = f"ip daddr {bed.lab.prefix}.2 tcp dport 2377 dnat to 192.168.1.2"
        router = ["ip link add lan up type bridge", "ip address add 192.168.1.1/24 dev lan"]
        for node in ("n2", "n3"):
            networks.detach(bed, node)
            link = f"ip link add eth0 up type veth peer name to-{node} netns outside"
            address = f"ip address add 192.168.1.{node[1:]}/24 dev eth0"
            networks.script(bed, node, link, address, "ip route add default via 192.168.1.1")
            router.append(f"ip link set to-{node} master lan up")
        router += [
            "echo 1 >/proc/sys/net/ipv4/ip_forward",
            networks.chain("nat", "prerouting", inward),
            networks.chain("nat", "postrouting", "iifname lan oifname eth0 masquerade"),
            networks.chain("filter", "forward", "iifname eth0 ct original ip daddr 192.168.1.0/24 drop"),
        ]
        networks.script(bed, "outside", *router)


@slow
class TwoNodesInOneHome(Calls, LabCase):
    managers, workers = 1, 2
    profile = OneHome()

    def test_calls_find_the_right_node_and_data_stays_in_the_house(self) -> None:
        def received() -> int:
            return int(self.on("n1", "grep", "eth0:", "/proc/net/dev").text.split()[1])

        before = received()
        self.move_with_data("n2", "n3")
        self.assertLess(received() - before, 4000000)
        self.assertIn("n2 n3", self.logs())


@slow
class ManagersBehindNAT(Calls, LabCase):
    managers, workers, budget_seconds = 3, 1, 240
    profile = networks.OneToOneNAT()

    def test_volume_moves_to_a_worker_in_another_cloud(self) -> None:
        self.move_with_data("n1", "n4")

    def test_managers_reach_each_other_and_themselves_after_an_election(self) -> None:
        self.create("n1")
        leader = self.lab.leader()
        self.kill(leader)
        self.swarmctl("node", "ls", node="n3" if leader == "n2" else "n2")
        self.start(leader)
        self.bed.wait_for_nodes()
        for manager in self.nodes[:3]:
            self.becomes(lambda at=manager: (self.starts(at), self.logs(at)), (["n1"], "n1"))
            status = self.bed.get(f"/nodes/{manager}")["ManagerStatus"]
            self.assertEqual(status["Addr"], f"{self.bed.address(manager)}:2377")

    def assert_promotion_is_refused(self) -> None:
        refusal = self.swarmctl("node", "promote", "n4", must_succeed=False)
        self.assertEqual(refusal.status, 1)
        self.assertRegex(refusal.stderr, f"n4 stays a worker.*--advertise-addr.*{self.bed.address('n4')}")
        node = self.bed.get("/nodes/n4")
        self.assertEqual((node["Spec"]["Role"], node.get("ManagerStatus")), ("worker", None))

    def test_worker_that_advertises_its_private_address_stays_a_worker(self) -> None:
        self.create("n4")
        self.assert_promotion_is_refused()
        self.assertEqual(self.starts(), ["n4"])

    def test_worker_that_only_some_managers_reach_stays_a_worker(self) -> None:
        self.kill("n4")
        self.start("n4", "--advertise-addr", self.bed.address("n4"))
        self.bed.wait_for_nodes()
        follower = self.bed.address("n3" if self.lab.leader() == "n2" else "n2")
        networks.script(self.bed, "n4", networks.drop_on_arrival(f"ip saddr {follower} tcp dport 2377"))
        self.addCleanup(self.on, "n4", "nft", "delete table ip profile")
        self.assert_promotion_is_refused()

    def test_worker_that_advertises_its_public_address_is_promoted(self) -> None:
        self.kill("n4")
        self.start("n4", "--advertise-addr", self.bed.address("n4"))
        self.swarmctl("node", "promote", "n4")
        self.becomes(lambda: self.bed.get("/nodes/n4").get("ManagerStatus", {}).get("Reachability"), "reachable")
        options = ["--name", self.name, "--constraint", "node.hostname==n4", "-p", f"{self.port}:80"]
        self.swarmctl("service", "create", "-d", "--no-resolve-image", *options, IMAGE, "httpd", "-f", "-h", "/www")
        self.becomes(self.page, "hello")


class TranslatedSource(networks.NetworkProfile):
    """n2's connections come from an address that it does not have, but n1 also reaches its own."""

    source = "192.0.2.2"

    def wire(self, bed: Testbed) -> None:
        networks.script(bed, "n1", f"ip route add {self.source} via {bed.address('n2')}")
        rule = f"ip daddr {bed.address('n1')} tcp dport 2377 snat to {self.source}"
        networks.script(bed, "n2", networks.chain("nat", "postrouting", rule))


@slow
class ReachableDespiteNAT(LabCase):
    managers, workers = 1, 1
    profile = TranslatedSource()

    def test_worker_is_promoted_with_its_own_address(self) -> None:
        self.assertEqual(self.bed.get("/nodes/n2")["Status"]["Addr"], self.profile.source)
        self.swarmctl("node", "promote", "n2")
        self.becomes(lambda: self.bed.get("/nodes/n2").get("ManagerStatus", {}).get("Reachability"), "reachable")


class SeparateDataPath(networks.PrivateBesidePublic):
    """The nodes call each other at their public addresses, and keep the overlay in the private network."""

    def options(self, bed: Testbed, node: str) -> list[str]:
        return ["--advertise-addr", bed.address(node), "--data-path-addr", self.address(node)]


@slow
class TwoNetworksWithoutNAT(Calls, LabCase):
    managers, workers = 1, 1
    profile = SeparateDataPath()

    def test_overlay_stays_off_the_public_network(self) -> None:
        def paths() -> list[tuple[str, str]]:
            checks = [self.bed.get("/swarm/network/check", node) for node in ("n2", "n1")]
            return [(path["State"], path["Address"]) for check in checks for path in check["Paths"]]

        private = [f"{self.profile.address(node)}:4789" for node in ("n1", "n2")]
        self.create("n2")
        self.becomes(paths, [("direct", address) for address in private])
        for node in self.nodes:
            networks.script(self.bed, node, networks.chain("filter", "output", "oifname eth0 udp dport 4789 counter"))
        self.on("outside", "sh", "-c", "echo 0 | tee /proc/sys/net/ipv4/conf/to-n*/forwarding")
        self.becomes(paths, [("silent", address) for address in private], RECOVERY_SECONDS)
        for node in self.nodes:
            self.assertIn("counter packets 0 ", self.on(node, "nft", "list table ip profile").text)
        self.assertEqual(self.starts(), ["n2"])
