"""A node in an unprivileged container, n2, does what the ordinary node n1 does. Nothing is relaxed on n1."""

import copy
import shutil
import unittest
from pathlib import Path
from typing import Any

from harness import IMAGE, LabCase, Result, eventually, slow
from harness.nested import ROOT_ID, NestedNode
from harness.registry import Registry

PROXMOX_LINE = "pct set ID --dev0 /dev/net/tun"
WEB = {"image": IMAGE, "command": "httpd -f -h /www", "stop_signal": "KILL"}
REPLACE_FOLDER = "rm -r /www /bin/yes && mkdir /www && touch /www/new"
SHOW_FOLDER = "ls /www; test ! -e /bin/yes"
# As images of OpenVPN do.
OPEN_TUN = "mkdir -p /dev/net; [ -c /dev/net/tun ] || mknod /dev/net/tun c 10 200; true <>/dev/net/tun"


class Nesting:
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.nested = cls.enterClassContext(NestedNode(cls.bed, "n2"))
        cls.nested.boot()
        cls.lab.run("-H", cls.bed.socket("n2"), "image", "import", str(cls.image_archive), IMAGE)

    def inside(self, *words: object, **options: Any) -> Result:
        return self.execute(*self.nested.command(*words), **options)

    def shell(self, script: str, *flags: str, image: str = IMAGE, node: str = "n2", **options: Any) -> Result:
        return self.swarmctl("run", "--rm", *flags, image, "sh", "-ec", script, node=node, **options)

    def build(self, image: str, script: str, node: str) -> None:
        self.write("Dockerfile", f"FROM {IMAGE}\nRUN {script}\n")
        self.swarmctl("build", "-t", image, ".", node=node)


class NestedNodes(Nesting, LabCase):
    budget_seconds = 60

    @unittest.skipUnless(shutil.which("haproxy"), "there is no haproxy command: make test-deps")
    def test_it_runs_a_stack_alone_and_joins_with_a_tun_device(self) -> None:
        said = self.inside("swarmctl", "init").stderr
        self.assertRegex(said, f"(?s)Checks passed: .*a test container.*{PROXMOX_LINE}")
        web = WEB | {"ports": [f"{self.port}:80"], "volumes": ["data:/www"], "x-http": [{"host": "a.test", "port": 80}]}
        file = {"x-swarm-edition": 2027, "services": {"web": web}, "volumes": {"data": {}}}
        self.deploy(file, "--detach", node="n2")
        self.becomes(lambda: self.page(node="n2"), "hello")
        self.becomes(lambda: self.bed.request("n2", 80, "/", Host="a.test").body, "hello\n")
        logs = self.swarmctl("service", "logs", f"{self.name}_web", node="n2").output
        self.assertRegex(logs, "without a user namespace: .* 65536 ids")

        self.swarmctl("leave", "--force", node="n2")
        self.nested.pass_tun_device()
        said = self.inside("swarmctl", "join", self.swarmctl("token", "worker", "-q").text).stderr
        self.assertNotIn(PROXMOX_LINE, said)
        there = {"ports": web["ports"], "deploy": {"placement": {"constraints": ["node.hostname==n2"]}}}
        self.deploy({"services": {"web": WEB | there}}, "--detach")
        self.becomes(lambda: len(self.tasks(f"{self.name}_web")), 1)
        self.becomes(self.page, "hello")
        self.shell(f"{OPEN_TUN}; ! chmod 600 /dev/net/tun", "--cap-add=NET_ADMIN")
        self.shell(OPEN_TUN, "--cap-add=NET_ADMIN", "--volume=/dev/net/tun:/dev/net/tun")
        self.shell("test ! -e /dev/net/tun; touch /dev/null; ! chmod 600 /dev/null")

    def test_it_pulls_whiteouts_devices_and_ids_beyond_its_own(self) -> None:
        both = copy.copy(self.lab)
        both.nodes = ["n1", "n2"]
        image = f"{self.enterContext(Registry(both, self.port)).host}/odd:1"
        odd = "mknod /disk b 8 0 && touch /near /far && chown 999:999 /near && chown 200000 /far && chmod 4755 /far"
        self.build(image, f"{REPLACE_FOLDER} && {odd}", "n1")
        self.swarmctl("push", image)
        self.swarmctl("pull", image, node="n2")
        show = f"{SHOW_FOLDER}; stat -c %u:%a /near /far; find /disk || true"
        self.assertEqual(self.shell(show, image=image).text.split(), ["new", "999:644", "0:755"])
        on_n1 = self.shell(show, image=image, node="n1").text.split()
        self.assertEqual(on_n1, ["new", "999:644", "200000:4755", "/disk"])
        self.fails_with("there is no id 200000", self.shell, "true", "--user=200000")

    def test_builds_and_commits_keep_removals(self) -> None:
        self.build("built:1", REPLACE_FOLDER, "n2")
        self.swarmctl("run", "--name", self.name, IMAGE, "sh", "-c", REPLACE_FOLDER, node="n2")
        self.assertIn("D /www/index.html", self.swarmctl("container", "diff", self.name, node="n2").text)
        self.swarmctl("container", "commit", self.name, "committed:1", node="n2")
        for image in ("built:1", "committed:1"):
            self.assertEqual(self.shell(SHOW_FOLDER, image=image).text, "new")
        self.swarmctl("cp", f"{self.name}:/www", "copy", node="n2")
        self.assertEqual([path.name for path in (self.folder / "copy").iterdir()], ["new"])

    def test_settings_that_need_the_host(self) -> None:
        said = self.shell("true", "--oom-score-adj=-1000", "--ulimit=msgqueue=-1").stderr
        self.assertRegex(said, r"(?s)the ulimit msgqueue is \d+.*oom_score_adj is")
        self.assertEqual(self.shell("head -c3 /own | wc -c", "--device=/dev/zero:/own", "--privileged").text, "3")
        self.fails_with("65536 ids", self.shell, "true", "--userns=required")
        share = ("-o", "type=none", "-o", "o=bind,ro", "-o", f"device={self.nested.folder}/share")
        self.swarmctl("volume", "create", *share, self.name, node="n2")
        self.fails_with("Read-only file system", self.shell, "touch /share/file", f"--volume={self.name}:/share")

    def test_check_fails_where_no_container_works(self) -> None:
        self.assertNotRegex(self.inside("swarmctl", "check").stdout, "test container|itself a container")
        # Without nesting, LXC covers parts of each /proc, and the kernel then mounts no other.
        covered = "mount --bind /dev/null /proc/uptime && exec unshare -Urmn swarmctl check"
        result = self.inside("unshare", "-m", "sh", "-c", covered, must_succeed=False)
        self.assertRegex(f"{result.status} {result.stdout}", "(?s)^1 .*a test container fails: mount /proc.*nesting=1")
        # ramfs has no extended attributes.
        unfit = 'mount -t ramfs ramfs "$0"; swarmctl check --state "$0"; echo "left: $(ls -A "$0")."'
        said = self.on("n1", "unshare", "-m", "sh", "-c", unfit, self.folder).text
        self.assertRegex(said, r"(?s)problem: a test container fails: [^\n]*overlay.*left: \.$")

    def test_only_a_vpn_gets_a_tun_device(self) -> None:
        for users in ("--userns=host", "--userns=preferred"):
            self.shell(OPEN_TUN, users, "--cap-add=NET_ADMIN", node="n1")
            self.fails_with("not permitted", self.shell, OPEN_TUN, users, node="n1")
        other = "mknod /dev/other c 10 229; true </dev/other"
        self.fails_with("not permitted", self.shell, other, "--cap-add=NET_ADMIN", node="n1")


@slow
class NestedLimits(Nesting, LabCase):
    def test_a_slow_client_gets_the_end_of_the_output(self) -> None:
        for size in (400_000, 700_000, 1_000_000):
            run = self.command("swarmctl", "run", "--rm", IMAGE, "head", "-c", size, "/dev/zero", node="n2")
            self.assertEqual(self.execute("sh", "-c", '"$@" | (sleep 2; wc -c)', "sh", *run).text, str(size))

    def test_a_range_of_ports_is_published(self) -> None:
        server = ("httpd", "-f", "-h", "/www", "-p", "10299")
        self.swarmctl("run", "-d", "-p", "10000-10299:10000-10299", IMAGE, *server, node="n2")
        self.becomes(lambda: self.page(port=10299, node="n2"), "hello")

    @unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
    def test_a_volume_is_restored_with_its_owners(self) -> None:
        self.inside("sh", "-ec", "swarmctl init; mkdir /var/lib/b; swarmctl volume repository add /var/lib/b")
        volume = f"--volume={self.name}:/data"
        self.shell("touch /data/rows; chown 999 /data/rows", volume)
        self.becomes(lambda: self.name in self.swarmctl("volume", "ls", "--cluster", node="n2").text, True)
        self.swarmctl("volume", "backup", self.name, node="n2")
        self.shell("rm /data/rows", volume)
        self.swarmctl("volume", "restore", self.name, node="n2")
        self.assertEqual(self.shell("stat -c %u /data/rows", volume).text, "999")
        self.swarmctl("leave", "--force", node="n2")

    def test_a_port_with_a_list_of_clients_closes_without_its_rules(self) -> None:
        self.inside("swarmctl", "init", "--no-check")
        self.addCleanup(self.swarmctl, "leave", "--force", node="n2")
        port = {"target": 80, "published": self.port, "x-allow": [self.host_address]}
        self.deploy({"services": {"web": WEB | {"ports": [port]}}}, "--detach", node="n2")
        self.becomes(lambda: self.page(node="n2"), "hello")
        curl = ("curl", "-sSm20", "--noproxy", "*")
        for own in ("127.0.0.1", "[::1]", self.bed.address("n2")):
            self.assertEqual(self.inside(*curl, f"{own}:{self.port}").text, "hello")
        stranger = ("outside", *curl, f"{self.bed.address('n2')}:{self.port}")
        self.fails_with("curl: (7)", self.on, *stranger)
        self.nested.stop()
        self.addCleanup(self.nested.start)
        self.inside("nft", "flush ruleset")
        self.fails_with("curl: (", self.on, *stranger)
        self.fails_with("curl: (", self.inside, *curl, f"[::1]:{self.port}")

    def test_join_names_the_missing_device(self) -> None:
        def status() -> str:
            return self.swarmctl("status", must_succeed=False).stdout

        self.assertIn(PROXMOX_LINE, self.inside("swarmctl", "check").stdout)
        self.assertIn(PROXMOX_LINE, self.inside("swarmctl", "join", self.swarmctl("token", "worker", "-q").text).stderr)
        eventually(lambda: self.assertIn("n2 cannot start containers", status()))
        self.swarmctl("leave", node="n2")

    def test_layers_of_a_privileged_past_are_unpacked_again(self) -> None:
        self.build("past:1", REPLACE_FOLDER, "n1")
        self.nested.stop()
        images = self.nested.folder / "var/lib/swarm/images"
        shutil.rmtree(images)
        self.execute("cp", "-a", Path(self.lab.folder, "n1/lib/images"), images)
        # A container that is converted in place keeps its inodes.
        for layer in (images / "layers").iterdir():
            (layer / "origin").write_text(f"1 {(layer / 'diff').stat().st_ino}\n")
        self.execute("chown", "-hR", f"{ROOT_ID}:{ROOT_ID}", images)
        self.nested.start()
        self.assertEqual(self.shell(SHOW_FOLDER, image="past:1").text, "new")
