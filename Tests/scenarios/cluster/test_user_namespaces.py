"""With `userns_mode`, a container's root is not the node's, and its files have the same owners as without it."""

import os
import shutil
import stat
import struct
import tarfile
import unittest
from typing import Any

from postgres import POSTGRES, build_postgres

from harness import IMAGE, LabCase, eventually, slow

MAP = ("cat", "/proc/self/uid_map")
WITHOUT = "runs without a user namespace: "
QUICK = {"update_config": {"monitor": "1s"}, "restart_policy": {"delay": "1s"}}
IDLE = {"image": IMAGE, "command": "sleep 999", "stop_signal": "KILL", "deploy": QUICK}
# Revision 2 of struct vfs_cap_data, with CAP_NET_RAW.
NET_RAW = struct.pack("<5I", 0x02000001, 1 << 13, 0, 0, 0)


class NamespaceCase(LabCase):
    def shell(self, container: str, script: str) -> str:
        return " ".join(self.swarmctl("exec", container, "sh", "-ec", script).stdout.split())

    def root(self, container: str) -> int:
        """The node's id of the container's root, for its program and for `exec` alike."""
        numbers = self.shell(container, "cat /proc/1/uid_map /proc/self/uid_map").split()
        self.assertEqual(numbers[:3], numbers[3:])
        return int(numbers[1])

    def idle(self, *options: object) -> None:
        self.swarmctl("run", "-d", "--name", self.name, "--userns=required", *options, IMAGE, "sleep", 999)

    def file(self, **keys: object) -> dict[str, Any]:
        return {"version": "3.8", "services": {"app": IDLE | keys}}

    @property
    def app(self) -> str:
        return f"{self.name}_app.1"

    def mode(self) -> str | None:
        spec = self.bed.get(f"/services/{self.name}_app")["Spec"]
        return spec["TaskTemplate"]["ContainerSpec"]["Labels"].get("swarm.userns")


class UserNamespaces(NamespaceCase):
    at_once, budget_seconds = 4, 30

    def test_each_container_has_its_own_ids_and_usual_powers(self) -> None:
        self.idle(
            "--init", "--tmpfs=/own:uid=7,gid=8", "--sysctl=kernel.msgmax=4321", "--workdir=/new/folder",
            "--cap-add=NET_ADMIN", f"--mount=type=image,src={IMAGE},dst=/image", "-p", f"{self.port}:80",
        )
        root, pid = self.root(self.name), self.bed.get(f"/containers/{self.name}/json")["State"]["Pid"]
        self.assertEqual(self.on("n1", "grep", "^Uid", f"/proc/{pid}/status").text.split()[1:], [str(root)] * 4)
        other = self.swarmctl("run", "--rm", "--label=swarm.userns=auto", IMAGE, *MAP).text.split()[1]
        self.assertEqual(len({0, root, int(other)}), 3)
        owners = "stat -c %u:%g / . /bin/busybox /etc/hosts /dev/null /dev/shm /image /image/www /own"
        self.assertEqual(self.shell(self.name, owners), "0:0 " * 8 + "7:8")
        parameters = "cat /proc/sys/kernel/msgmax /proc/sys/net/ipv4/ping_group_range"
        self.assertEqual(self.shell(self.name, parameters), "4321 0 1048575")
        self.shell(self.name, "ip link set lo mtu 1400; ping -c1 127.0.0.1; httpd -h /www")
        self.becomes(self.page, "hello")
        for command in (("exec", self.name), ("run", "--rm", "--userns=required", IMAGE)):
            for streams in ("-t", "-i"):
                words = (command[0], streams, "-u", "9", *command[1:], "sh", "-c", "id -u >/dev/stdout")
                self.assertEqual(self.swarmctl(*words, input="").text, "9")

    def test_copies_and_commits_have_the_owners_of_the_container(self) -> None:
        self.idle("-v", f"{self.name}:/data")
        member = tarfile.TarInfo("sub/tool")
        member.uid, member.gid = 33, 34
        member.pax_headers = {"SCHILY.xattr.security.capability": NET_RAW.decode()}
        with tarfile.open(self.folder / "in.tar", "w") as archive:
            archive.addfile(member)

        def client(words: str) -> None:
            self.execute("sh", "-c", f'"$@" {words}', "sh", *self.command("swarmctl"))

        for folder in ("/www", "/data"):
            client(f"cp - {self.name}:{folder} <in.tar")
            self.assertEqual(self.shell(self.name, f"cd {folder}; stat -c %u:%g sub sub/tool"), "0:0 33:34")
        for _state in ("running", "stopped"):
            for words, name in ((f"cp {self.name}:/data/sub -", "sub/tool"), (f"export {self.name}", "www/sub/tool")):
                client(f"{words} >out.tar")
                with tarfile.open(self.folder / "out.tar") as archive:
                    copy = archive.getmember(name)
                self.assertEqual((copy.uid, copy.gid), (33, 34))
                self.assertLessEqual(member.pax_headers.items(), copy.pax_headers.items())
            self.swarmctl("commit", self.name, f"{self.name}:1")
            seen = self.swarmctl("run", "--rm", f"{self.name}:1", "stat", "-c%u", "/www/sub", "/www/sub/tool")
            self.assertEqual(seen.text.split(), ["0", "33"])
            self.swarmctl("stop", "-t0", self.name)
        self.swarmctl("start", self.name)
        self.assertEqual(self.shell(self.name, "stat -c %u /www/sub/tool; rm -r /www"), "33")

    def test_switching_on_and_off_keeps_the_data(self) -> None:
        self.write("bound/key", "word")
        keys = {"user": "70:71", "volumes": ["data:/data", f"{self.folder}/bound:/bound"]}
        keys |= {"secrets": [{"source": "key", "uid": "70", "mode": 0o400}]}
        health = {"test": "cat /run/secrets/key", "interval": "1s", "start_period": "5m", "start_interval": "200ms"}
        top = {"volumes": {"data": None}, "secrets": {"key": {"file": "bound/key"}}}
        os.chown(self.folder / "bound", 70, 71)
        for count, mode in enumerate(("host", "required", "host"), 1):
            self.deploy(self.file(**keys, healthcheck=health, userns_mode=mode) | top)
            self.assertEqual(self.root(self.app) != 0, mode != "host")
            self.assertEqual("userns_mode: required" in self.swarmctl("stack", "export", self.name).text, count == 2)
            if count == 1:
                self.swarmctl("exec", "-u0", self.app, "chown", "70", "/data")
            script = f"touch /data/{count} /bound/{count}; stat -c %u:%g /data/*"
            self.assertEqual(self.shell(self.app, script).split(), ["70:71"] * count)
            self.assertEqual((self.folder / f"bound/{count}").stat().st_uid, 70)

    def test_added_auto_applies_at_once(self) -> None:
        self.deploy(self.file())
        for _ in range(2):
            self.assertNotIn("no user namespace yet", self.deploy(self.file(userns_mode="auto")).output)
            self.assertNotEqual(self.root(self.app), 0)
            self.swarmctl("service", "update", "--userns=host", f"{self.name}_app")

    def test_sidecar_shares_the_namespace_of_its_owner(self) -> None:
        file = self.file(userns_mode="required", network_mode="service:vpn", cap_add=["NET_ADMIN"])
        file["services"]["vpn"] = IDLE | {"userns_mode": "auto"}
        self.deploy(file)
        self.assertNotEqual(self.root(self.app), 0)
        self.assertEqual(self.root(self.app), self.root(f"{self.name}_vpn.1"))
        self.shell(self.app, "ip link set lo mtu 1400; ping -c1 vpn; echo >>/etc/resolv.conf")

    def test_service_that_does_not_fit(self) -> None:
        refused = self.deploy(self.file(userns_mode="required", privileged=True), must_succeed=False)
        self.assertEqual(refused.status, 1)
        self.assertRegex(refused.stderr, "(?s)nothing was deployed.*cannot have one: it is privileged")
        keys = {"userns_mode": "auto", "privileged": True}
        self.fails_with("cannot have one: it is privileged", self.deploy, self.file(**keys))
        keys["x-swarm-defaults"] = False
        self.assertIn(WITHOUT + "it is privileged", self.deploy(self.file(**keys)).output)
        self.assertEqual(self.root(self.app), 0)
        update = ("service", "update", f"{self.name}_app")
        self.assertNotIn(WITHOUT, self.swarmctl(*update, "-d", "--userns=preferred").output)
        self.assertEqual(self.mode(), "preferred")
        for wrong in ("--userns=yes", "--container-label-add=swarm.userns=yes"):
            self.assertIn("auto or required", self.swarmctl(*update, wrong, must_succeed=False).stderr)
        self.swarmctl(*update, "-d", "--userns=host")
        self.assertIsNone(self.mode())

    def test_container_that_does_not_fit(self) -> None:
        self.swarmctl("run", "-d", "--name", self.name, IMAGE, "sleep", 999)
        # Like NFS, procfs has no idmapped mounts.
        (self.folder / "link").symlink_to("/proc/version")
        reasons = {
            "--network=host": "it is in the network host",
            "--user=2000000": "its user: an id is above 1048575",
            f"--volume={self.folder}/link:/far": "the node cannot map the owners of /far",
            f"--network=container:{self.name}": "it joins a container",
        }
        for option, reason in reasons.items():
            refused = self.swarmctl("run", "--rm", "--userns=required", option, IMAGE, *MAP, must_succeed=False)
            self.assertEqual((refused.status, refused.stdout), (125, ""))
            self.assertIn(reason, refused.stderr)
            result = self.swarmctl("run", "--name", f"{self.name}b", "--userns=auto", option, IMAGE, *MAP)
            self.assertEqual(result.text.split()[1], "0")
            self.assertIn(WITHOUT + reason, result.stderr)
            self.assertIn(WITHOUT + reason, self.swarmctl("logs", f"{self.name}b").stderr)
            self.swarmctl("rm", f"{self.name}b")

    def test_only_a_required_one_is_given_in_doubt(self) -> None:
        os.mknod(self.folder / "bus", stat.S_IFSOCK | 0o600)
        for option in ("--cap-add=MKNOD", f"--volume={self.folder}/bus:/bus"):
            for mode in ("preferred", "required"):
                result = self.swarmctl("run", "--rm", "--userns", mode, option, IMAGE, *MAP)
                self.assertEqual([result.text.split()[1] == "0", WITHOUT in result.stderr], [mode == "preferred"] * 2)

    def test_dockers_client_keeps_it(self) -> None:
        self.deploy(self.file(userns_mode="auto"), "--detach")
        self.assertIn("keeps its user namespace", self.deploy(self.file(userns_mode="auto"), client="docker").output)
        self.assertEqual(self.mode(), "required")
        self.deploy(self.file(labels={"swarm.userns": "host"}), client="docker")
        self.assertIsNone(self.mode())

    def test_user_database_that_is_no_file_counts_as_empty(self) -> None:
        os.mkfifo(self.folder / "pipe")
        result = self.swarmctl("run", "--rm", "-v", f"{self.folder}/pipe:/etc/passwd", IMAGE, "echo", "started")
        self.assertEqual(result.text, "started")

    def test_working_folder_is_not_created_through_a_link_of_proc(self) -> None:
        words = ("run", "--rm", "-v", f"{self.folder}:/test", "-w")
        self.swarmctl(*words, "/test/plain", IMAGE, "true")
        self.swarmctl(*words, "/proc/self/root/test/linked", IMAGE, "true", must_succeed=False)
        self.assertEqual([path.name for path in self.folder.iterdir()], ["plain"])


@slow
class UserNamespacesWithData(NamespaceCase):
    managers, workers, budget_seconds = 1, 2, 200

    @unittest.skipUnless(POSTGRES.exists() and shutil.which("restic"), "needs PostgreSQL and restic: make test-deps")
    def test_postgres_through_a_drain_and_a_restore(self) -> None:
        build_postgres(self)
        service, volume, repository = f"{self.name}_app", f"{self.name}_data", self.folder / "backups"
        repository.mkdir()
        self.swarmctl("volume", "repository", "add", "--password-file", self.write("key", "a long word"), repository)
        database = {
            "image": "postgres:15", "userns_mode": "required", "volumes": ["data:/var/lib/postgresql/data"],
            "secrets": ["key"], "environment": {"POSTGRES_PASSWORD_FILE": "/run/secrets/key"},
            "healthcheck": {"test": "pg_isready -h 127.0.0.1", "interval": "2s", "start_period": "5m"},
        }
        data = {"x-standby": "10s", "x-backup": {"to": str(repository), "at": "0 3 1 1 *"}}
        file = {"services": {"app": database}, "secrets": {"key": {"file": "key"}}, "volumes": {"data": data}}
        self.swarmctl("stack", "deploy", "-c", self.write("compose.yml", file), self.name)

        def sql(text: str) -> str:
            return self.swarmctl("exec", self.app, "psql", "-U", "postgres", "-Atc", text).text

        def check_copy() -> None:
            """Two nodes have the table's file, with the owner that the container sees."""
            find = ("find", "/var/lib/swarm/", "-path", f"*/{table}", "-printf", "%U", "-quit")
            found = [owner for node in self.nodes if (owner := self.on(node, *find).text)]
            self.assertGreater(len(found), 1)
            self.assertEqual(set(found), {"999"})

        sql("CREATE TABLE orders AS SELECT 'teapot' AS item")
        table = sql("SELECT pg_relation_filepath('orders')")
        eventually(check_copy)
        node = self.tasks(service)[0]["NodeID"]
        self.swarmctl("node", "drain", node)
        self.becomes(lambda: [task["NodeID"] != node for task in self.tasks(service)], [True])
        self.assertEqual(sql("SELECT * FROM orders"), "teapot")
        self.swarmctl("volume", "backup", volume)
        sql("DELETE FROM orders")
        self.swarmctl("service", "scale", f"{service}=0")
        self.swarmctl("volume", "restore", volume)
        self.swarmctl("service", "scale", f"{service}=1")
        self.assertNotEqual(self.root(self.app), 0)
        self.assertEqual(sql("SELECT * FROM orders"), "teapot")
        self.swarmctl("service", "update", "--userns=host", service)
        self.assertEqual((self.root(self.app), sql("SELECT * FROM orders")), (0, "teapot"))
