"""Backups of volumes: to a folder, to servers, and with full disks, stale locks and lost nodes."""

import contextlib
import json
import mmap
import os
import re
import shutil
import unittest
from collections.abc import Iterator
from pathlib import Path

from harness import IMAGE, PYTHON, ROOT, TIMEOUT_SECONDS, eventually, slow
from harness.disks import VOLUMES
from harness.hosts import Background
from harness.volumes import QUIET_FILES, VolumeCase, data_of, needs_restic

MOTO = ROOT / ".build/moto"
SSHD = "/usr/sbin/sshd"
PASSWORD = "RESTIC_PASSWORD=password"
WRITER = ("sh", "-c", "while :; do echo row >>/data/rows; sleep 0.1; done")
SLEEPER = (IMAGE, "sleep", "1000")
BUSY_SERVER = """
import http.server, sys
class Busy(http.server.BaseHTTPRequestHandler):
    def do_GET(self): self.send_error(503)
    do_HEAD = do_PUT = do_GET
http.server.ThreadingHTTPServer((sys.argv[1], 9000), Busy).serve_forever()
"""
# The API shows only users' pauses, so this asks the kernel. swarmd prefers cgroup v2, also on hybrid machines.
FREEZER_STATE = """
groups=/proc/$(swarmctl inspect --format '{{.State.Pid}}' $(swarmctl ps --quiet))/cgroup
unified=$(sed -n 's/^0:://p' $groups)/cgroup.freeze
cat /sys/fs/cgroup/unified$unified || cat /sys/fs/cgroup$unified ||
    cat /sys/fs/cgroup/freezer$(sed -n 's/.*:freezer://p' $groups)/freezer.state
"""
THAW_SECONDS = 10
# Delays a node's backups until the file `go` exists.
WAITING_RESTIC = """#!/bin/sh
case " $* " in *" backup "*) touch {folder}/began; until [ -e {folder}/go ]; do sleep 0.1; done ;; esac
exec {folder}/restic "$@"
"""
# Does not end after it has written a node's first snapshot.
LINGERING_RESTIC = """#!/bin/sh
case " $* " in *" backup "*) ;; *) exec {folder}/restic "$@" ;; esac
[ -e {folder}/saved ] && exec {folder}/restic "$@"
{folder}/restic "$@" && touch {folder}/saved && exec sleep 999
"""


@needs_restic
class VolumeBackupCase(VolumeCase):
    def create(self, name: str, *words: str) -> None:
        self.swarmctl("service", "create", "--quiet", "--no-resolve-image", "--init", "--name", name, *words)

    def backups(self, template: str) -> list[str]:
        return self.swarmctl("volume", "ls", "--backups", "--format", template).text.splitlines()


class VolumeBackups(VolumeBackupCase):
    managers, workers, budget_seconds, is_story = 1, 1, 150, True

    def setUp(self) -> None:
        self.repository, self.password = self.bed.work / "repository", self.bed.work / "password"
        self.restic = f"restic --no-cache -r {self.repository} -p {self.password}"
        # The node locks the repository for its keep rules at a time of its own.
        self.reader = f"{self.restic} --no-lock"

    def await_no_task(self) -> None:
        self.becomes(lambda: self.containers("n2"), [])

    def test_a_stacks_volume_is_backed_up_by_itself_and_restic_reads_it(self) -> None:
        printed = self.swarmctl("volume", "repository", "add", self.repository).stdout
        self.password.write_text(re.findall("(?m)^    (.*)", printed)[0])
        db = {
            "image": IMAGE,
            "init": True,
            "command": WRITER,
            "volumes": ["data:/data"],
            "deploy": {"placement": {"constraints": ["node.hostname==n2"]}},
        }
        backup = {"to": str(self.repository), "keep": "7d", "before": "echo dumped >/data/dump", "freeze": "60s"}
        self.deploy({"services": {"db": db}, "volumes": {"data": {"x-backup": backup}}}, "--quiet", stack="shop")
        self.becomes(lambda: self.backups("{{.Name}} {{.Node}} {{.Kind}}"), ["shop_data n2 scheduled"])
        self.write_mark("n2", "shop_data", "first")
        saved = self.swarmctl("volume", "backup", "shop_data").text
        self.assertRegex(saved, "^Saved shop_data")
        self.assertNotIn("live", saved)

        # The node may still hold the lock of its keep rules.
        eventually(lambda: self.script("n1", f"{self.restic} check"))
        self.assertIn("created=20", self.script("n1", f"{self.reader} snapshots --tag scheduled"))
        self.script("n1", f"{self.reader} restore latest --target {self.folder}")
        files = "".join((self.folder / "_data" / name).read_text() for name in ("mark", "dump", "rows"))
        self.assertRegex(files, "^first\ndumped\nrow\n")
        self.fails_with("in use by shop_db", self.swarmctl, "volume", "repository", "rm", "-f", self.repository)

    def test_a_restore_keeps_the_present_volume_and_refuses_one_in_use(self) -> None:
        self.write_mark("n2", "shop_data", "second")
        self.fails_with("service scale shop_db=0", self.swarmctl, "volume", "restore", "shop_data")
        self.swarmctl("volume", "restore", "shop_data", "--as", "earlier")
        self.assertEqual(self.mark("n2", "earlier"), "first")
        self.swarmctl("service", "scale", "shop_db=0")
        self.await_no_task()
        kept = re.findall("is now ([^:]+)", self.swarmctl("volume", "restore", "shop_data").text)[-1]
        self.assertEqual([self.mark("n2", volume) for volume in ("shop_data", kept)], ["first", "second"])

    def test_a_restore_renews_the_standby_copy_at_once(self) -> None:
        def marks() -> list[str]:
            return [self.mark(node, "safe") for node in self.nodes]

        self.swarmctl("run", "--rm", "-v", "safe:/data", IMAGE, "sh", "-c", "echo saved >/data/mark", node="n2")
        self.await_volume_list("safe")
        self.swarmctl("volume", "backup", "safe")
        self.write_mark("n2", "safe", "later")
        self.create("safe", "--mount=source=safe,target=/data,volume-label=swarm.standby=1h", *SLEEPER)
        self.becomes(marks, ["later", "later"])
        self.swarmctl("service", "scale", "safe=0")
        self.await_no_task()
        self.await_volume_list("standby on n1, as of")
        self.assertIn("n1 keeps its standby copy of safe aside too", self.swarmctl("volume", "restore", "safe").stderr)
        self.becomes(marks, ["saved", "saved"], seconds=30)
        self.assertEqual(self.mark("n1", "safe-aside-*"), "later")
        self.swarmctl("service", "rm", "safe")

    def test_a_tasks_volumes_are_backed_up_and_restored_at_one_moment(self) -> None:
        labels = {"log": "", "tables": "", "dump": ",volume-label=swarm.backup.before=false | cat"}
        mounts = [
            f"--mount=source={name},target=/{name},volume-label=swarm.backup={self.repository}{further}"
            for name, further in labels.items()
        ]
        writer = "while :; do echo >>/log/f; echo >>/tables/f; sleep 0.05; done"
        self.create("two", "--constraint=node.hostname==n2", *mounts, IMAGE, "sh", "-c", writer)
        for name in labels:
            self.await_volume_list(name)
        self.fails_with("exit code 1", self.swarmctl, "volume", "backup", "dump")
        self.swarmctl("volume", "backup", "log")
        self.swarmctl("service", "rm", "two")
        self.await_no_task()
        self.assertIn("Restored log", self.swarmctl("volume", "restore", "--together", "tables").stdout)
        log, tables = (int(self.script("n2", f"wc -l <{data_of(name)}/f")) for name in ("log", "tables"))
        self.assertIn(log, (tables, tables + 1))

    def test_a_new_cluster_needs_only_the_password(self) -> None:
        def tasks() -> str:
            return self.swarmctl("service", "ps", "--no-trunc", "--format={{.CurrentState}} {{.Error}}", "again").text

        address = f"--advertise-addr={self.bed.address('n1')}"
        self.swarmctl("backup", "--key-file=key", "--to", self.repository)
        self.swarmctl("leave", "--force")
        self.swarmctl("init", address)
        add = ("volume", "repository", "add", self.repository)
        self.fails_with("give its password", self.swarmctl, *add)
        self.fails_with("wrong password", self.swarmctl, *add, RESTIC_PASSWORD="other")
        self.swarmctl(*add, "--password-file", self.password)
        mount = f"--mount=source=shop_data,target=/data,volume-label=swarm.backup={self.repository}"
        self.create("again", "--detach", mount, *SLEEPER)
        eventually(lambda: self.assertRegex(tasks(), "^Pending.*shop_data"))
        self.swarmctl("volume", "restore", "shop_data")
        eventually(lambda: self.assertRegex(tasks(), "^Running"))
        self.assertEqual(self.mark("n1", "shop_data"), "first")

        self.script("n1", f"{self.reader} dump --tag cluster latest cluster.backup >{self.folder}/cluster.backup")
        self.swarmctl("leave", "--force")
        self.swarmctl("restore", "--key-file=key", address, "cluster.backup")
        self.assertEqual(self.swarmctl("service", "ls", "--format={{.Name}}").text, "shop_db")


@slow
class QuietBackups(VolumeBackupCase):
    """A running container mounts a volume of many files, and writes nothing."""

    budget_seconds, is_story = 180, True

    def setUp(self) -> None:
        self.require_visible_writes()
        self.repository, self.data = self.bed.work / "repository", Path(self.lab.folder, "n1/lib/volumes/many/_data")
        self.restic = f"{PASSWORD} restic --no-cache -r {self.repository}"

    def read_in_place(self) -> list[bool]:
        """For each backup, whether restic has read the volume itself."""
        snapshots = json.loads(self.script("n1", f"{self.restic} snapshots --json"))
        return [snapshot["paths"] == [data_of("many")] for snapshot in snapshots]

    def wrap_restic(self, script: str) -> None:
        restic = str(shutil.which("restic"))
        shutil.copy(restic, self.folder)
        wrapper = self.write("wrapper", script.format(folder=self.folder))
        wrapper.chmod(0o755)
        self.on("n1", "mount", "--bind", wrapper, restic)
        self.addCleanup(self.on, "n1", "umount", "--lazy", restic)

    def test_a_quiet_volume_is_saved_without_a_copy(self) -> None:
        self.script("n1", f"{PASSWORD} swarmctl volume repository add {self.repository}")
        self.swarmctl("run", "--detach", "--init", "--volume=many:/data", *SLEEPER)
        for number in range(QUIET_FILES):
            (self.data / str(number)).touch()
        (self.data / "mark").write_text("aaaa")
        self.await_volume_list("many")
        self.await_quiet(self.data)
        saved = self.swarmctl("volume", "backup", "many").text
        self.assertEqual(self.backups("{{.Kind}}"), ["manual"])
        self.assertEqual(self.read_in_place(), [True])
        self.assertEqual(self.script("n1", f"{self.restic} dump {saved.split()[-1]} _data/mark"), "aaaa")

    def test_a_write_to_a_dirty_page_makes_the_backup_start_again_with_a_copy(self) -> None:
        self.wrap_restic(WAITING_RESTIC)
        with (self.data / "mark").open("r+b") as file, mmap.mmap(file.fileno(), 0) as page:
            page[:] = b"bbbb"
            self.await_quiet(self.data)
            client = self.spawn(self.command("swarmctl", "volume", "backup", "many"))
            self.becomes((self.folder / "began").exists, True)
            page[:] = b"cccc"
            (self.folder / "go").touch()
            self.becomes(client.poll, 0, seconds=self.budget_seconds)
        self.assertEqual(self.backups("{{.Kind}}"), ["manual", "manual"])
        self.assertEqual(self.read_in_place(), [True, False])
        self.assertEqual(self.script("n1", f"{self.restic} dump latest _data/mark"), "cccc")

    def test_a_crash_before_the_verification_leaves_no_backup_and_the_next_one_cleans_up(self) -> None:
        self.wrap_restic(LINGERING_RESTIC)
        (self.data / "mark").write_text("dddd")
        self.await_quiet(self.data)
        self.spawn(self.command("swarmctl", "volume", "backup", "many"))
        self.becomes((self.folder / "saved").exists, True, seconds=self.budget_seconds)
        self.kill("n1")
        self.start("n1")
        self.await_volume_list("many")
        self.assertEqual(self.read_in_place(), [True, False, True])
        self.assertEqual(self.backups("{{.Kind}}"), ["manual", "manual"])
        # Version 0.9.0 finds backups by this tag too.
        self.assertEqual(self.script("n1", f"{self.restic} dump --tag volume=many latest _data/mark"), "cccc")
        self.swarmctl("volume", "backup", "many")
        self.assertEqual(self.backups("{{.Kind}}"), ["manual"] * 3)
        self.assertEqual(len(self.read_in_place()), 3)

    def test_an_unused_volume_trusts_no_file_of_a_live_backup(self) -> None:
        self.swarmctl("volume", "create", "mapped")
        self.write_mark("n1", "mapped", "old")
        self.await_volume_list("mapped")
        with (self.data / "../../mapped/_data/mark").open("r+b") as file, mmap.mmap(file.fileno(), 0) as page:
            page[:3] = b"mid"
            self.swarmctl("volume", "backup", "mapped")
            self.script("n1", f"{self.restic} tag --add live latest")
            page[:3] = b"new"
        self.swarmctl("volume", "backup", "mapped")
        self.assertEqual(self.script("n1", f"{self.restic} dump latest _data/mark"), "new")


@slow
class RemoteBackups(VolumeBackupCase):
    """The servers run on the lab's host `registry`."""

    budget_seconds = 200

    def setUp(self) -> None:
        self.address = self.bed.address("registry")

    @contextlib.contextmanager
    def serving(self, port: int, *command: object) -> Iterator[Background]:
        def listens() -> bool:
            return bool(self.on("registry", "ss", "-Hltn", f"sport = {port}").text)

        self.becomes(listens, False)
        server = self.background("registry", *command)
        self.becomes(listens, True)
        yield server
        server.stop()

    def check_backup_and_restore(self, volume: str, location: str) -> None:
        self.swarmctl("run", "--rm", "-v", f"{volume}:/data", IMAGE, "sh", "-c", "echo rows >/data/mark")
        self.await_volume_list(volume)
        self.swarmctl("volume", "backup", volume, "--to", location)
        self.swarmctl("volume", "restore", volume, "--from", location, "--as", f"{volume}-again")
        self.assertEqual(self.mark("n1", f"{volume}-again"), "rows")

    @unittest.skipUnless(MOTO.exists(), "no S3 server in .build/moto: make client-deps")
    def test_a_volume_is_backed_up_to_s3_and_the_servers_failures_are_reported(self) -> None:
        location = f"s3:http://{self.address}:9000/bucket/cluster"
        variables = f"AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test-secret {PASSWORD}"
        back_up = f"swarmctl volume backup in-s3 --to {location}"
        # The lab has no DNS server for a server's lookup of its own name.
        python = ("env", "RES_OPTIONS=timeout:1 attempts:1", f"PYTHONPATH={MOTO}", PYTHON)
        with self.serving(9000, *python, "-m", "moto.server", "-H", self.address, "-p", 9000) as server:
            self.script("n1", f"{variables} swarmctl volume repository add {location}")
            self.check_backup_and_restore("in-s3", location)
            server.stop("STOP")
            try:
                self.assertIn(f"the repository {location} made no progress for 30 seconds", self.refusal("n1", back_up))
            finally:
                server.stop("CONT")
            self.script("n1", f"{back_up}; {variables} restic --no-cache -r {location} check --read-data")
        with self.serving(9000, *python, "-c", BUSY_SERVER, self.address):
            refusal = self.refusal("n1", back_up)
            self.assertIn(location, refusal)
            self.assertIn("check its server", refusal)

    @unittest.skipUnless(os.path.exists(SSHD), "needs sshd: apt install openssh-server")
    def test_a_volume_is_backed_up_by_sftp_only_to_a_known_host(self) -> None:
        folder = self.folder
        for key, hosts in (("host", "known"), ("user", "other")):
            self.execute("ssh-keygen", "-q", "-N", "", "-t", "ed25519", "-f", key)
            self.write(hosts, f"[{self.address}]:2222 {(folder / f'{key}.pub').read_text()}")
        self.on("registry", "mkdir", "-p", "/run/sshd")
        server = [SSHD, "-D", "-e", "-f", "/dev/null", "-h", folder / "host", "-p", 2222, "-oPidFile=none"]
        server += ["-oStrictModes=no", f"-oAuthorizedKeysFile={folder}/user.pub", "-oSubsystem=sftp internal-sftp"]
        location = f"sftp://root@{self.address}:2222/{folder}/by-sftp"
        add = f"{PASSWORD} swarmctl volume repository add {location} --identity {folder}/user --known-hosts"
        with self.serving(2222, *server):
            self.assertIn("host key", self.refusal("n1", f"{add} {folder}/other"))
            self.script("n1", f"{add} {folder}/known")
            self.check_backup_and_restore("by-sftp", location)
            self.script("n1", f"{PASSWORD} restic --no-cache -r {folder}/by-sftp check --read-data")


@slow
class BackupFaults(VolumeBackupCase):
    """The volume `data` does not fit twice on its disk, so its backups read it in place."""

    managers, workers, budget_seconds, is_story = 1, 1, 200, True

    def setUp(self) -> None:
        # A small disk that only n1 has.
        self.repository = self.bed.work / "small"
        self.restic = f"{PASSWORD} restic --no-cache -r {self.repository}"

    def mount(self, freeze: str) -> str:
        labels = f"volume-label=swarm.backup={self.repository},volume-label=swarm.backup.freeze={freeze}"
        return f"src=data,dst=/data,{labels}"

    def kinds(self) -> list[str]:
        return self.backups("{{.Kind}}")

    def await_writing(self, seconds: float = TIMEOUT_SECONDS) -> None:
        count = f"wc -l <{data_of('data')}/rows"
        before = self.script("n1", count)
        self.until("the task writes", lambda: self.script("n1", count) != before, seconds)

    def test_a_full_repository_is_reported_and_the_backup_is_retried(self) -> None:
        self.limit_volumes("n1", 48)
        self.script("n1", f"mkdir {self.repository}; mount -t tmpfs -o size=4m tmpfs {self.repository}")
        self.script("n1", f"{PASSWORD} swarmctl volume repository add {self.repository}")
        self.script("n1", f"swarmctl volume create data; head -c 20000000 /dev/urandom >{data_of('data')}/file")
        self.create("db", "--constraint=node.hostname==n1", "--mount", self.mount("60s"), IMAGE, *WRITER)
        self.await_volume_list(f"its backup fails: a disk is full, of the repository {self.repository}")
        self.assertEqual(self.kinds(), [])
        self.await_writing()
        self.on("n1", "mount", "-o", "remount,size=100m", self.repository)
        eventually(lambda: self.assertNotIn("its backup fails", self.volume_list()))
        self.assertEqual(self.kinds(), ["scheduled"], "the second pass has replaced the live first one")
        self.script("n1", f"{self.restic} check --read-data")
        saved = self.script("n1", f"{self.restic} dump latest _data/file | md5sum")
        self.assertEqual(saved, self.script("n1", f"md5sum <{data_of('data')}/file"))

    def test_a_volume_that_does_not_fit_twice_is_read_in_place(self) -> None:
        self.assertNotIn("live", self.swarmctl("volume", "backup", "data").stdout)
        self.assertEqual(self.kinds(), ["scheduled", "manual"])
        self.assertIn(data_of("data"), self.script("n1", f"{self.restic} snapshots latest"))
        self.await_writing()

    def test_a_stale_lock_is_removed(self) -> None:
        locks = f"ls {self.repository}/locks"
        kill_check = f"""
            {self.restic} check --read-data >/dev/null &
            until {locks} | grep -v tmp; do sleep 0.01; done; kill -9 $!; wait
        """
        self.script("n1", kill_check)
        self.assertIn("already locked exclusively", self.refusal("n1", f"{self.restic} list snapshots"))
        self.swarmctl("volume", "backup", "data")
        self.assertEqual(self.script("n1", locks), "")

    def test_containers_are_thawed_if_the_daemon_is_killed_during_a_freeze(self) -> None:
        # Stopping restic's second pass prolongs the freeze.
        prolong_freeze = f"""
            swarmctl volume backup data >/dev/null 2>&1 &
            until [ -s {VOLUMES}/.frozen ] && pid=$(pgrep -f '^[^ ]*restic backup '); do sleep 0.01; done
            kill -STOP $pid
        """
        self.script("n1", prolong_freeze)
        self.assertIn(self.script("n1", FREEZER_STATE), ("FROZEN", "1"))
        self.kill("n1")
        self.await_writing(THAW_SECONDS)
        self.start("n1")
        self.await_volume_list("db.1")
        self.assertNotIn("manual, live", self.kinds(), "the first pass is no backup")
        self.assertNotIn("live", self.swarmctl("volume", "backup", "data").stdout)

    def test_an_exceeded_freeze_limit_leaves_a_live_backup_and_says_what_to_do(self) -> None:
        self.swarmctl("service", "update", "--quiet", "--no-resolve-image", "--mount-add", self.mount("1ms"), "db")
        before = self.kinds()
        said = self.swarmctl("volume", "backup", "data").output
        self.assertIn("could not be read within a freeze of 1 ms: set `before`", said)
        self.assertEqual(self.kinds(), [*before, "manual, live"])
        self.await_writing()

    def test_a_lost_nodes_volume_is_restored_elsewhere_and_kept_aside_at_its_return(self) -> None:
        shared = self.folder / "shared"
        self.swarmctl("volume", "repository", "add", shared, RESTIC_PASSWORD="password")
        self.swarmctl("node", "update", "--availability=pause", "n1")
        self.create("far", "--mount=src=far,dst=/data", *SLEEPER)
        self.swarmctl("node", "update", "--availability=active", "n1")
        self.write_mark("n2", "far", "saved")
        self.await_volume_list("far.1")
        self.swarmctl("volume", "backup", "far", "--to", shared)
        self.write_mark("n2", "far", "later")

        self.bed.control("partition", "n2")
        self.becomes(lambda: self.node_state("n2"), "down")
        said = self.swarmctl("volume", "restore", "far", "--from", shared).output
        self.assertIn("n2 is down: its tasks continue on n1 with this backup", said)
        self.becomes(lambda: [task.node for task in self.running_tasks("far")], ["n1"])
        self.assertEqual(self.mark("n1", "far"), "saved")

        self.bed.control("heal")
        eventually(lambda: self.assertRegex(self.swarmctl("volume", "ls", "--quiet", node="n2").text, "^far-aside-"))
        self.assertEqual(self.mark("n2", "far-aside-*"), "later")
        self.assertEqual(self.containers("n2"), [])
