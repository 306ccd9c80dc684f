"""A cluster of each release is upgraded node by node. Nothing stops, and its data and its clients work on."""

import shutil
import tempfile
from pathlib import Path

from upgrades import ReleaseUpgradeCase

from harness import eventually, releases, slow, wait_for
from harness.upgrades import UpgradeCase

# Features that 0.3.0 is the first to store: stable addresses, a route of the front door, a bind without the mounts
# below it, and a volume with a standby copy and backups.
KEPT_STACK = """
services:
  site:
    image: box:1
    init: true
    command: [httpd, -f, -p, "80", -h, /data]
    volumes:
      - data:/data
      - {type: bind, source: /usr, target: /host, read_only: true, bind: {recursive: disabled}}
    x-http: {host: kept.test, port: 80}
    deploy: {endpoint_mode: stable, placement: {constraints: ["node.hostname in (n1, n2)"]}}
volumes:
  data: {x-standby: 2s, x-backup: {to: "REPOSITORY"}}
"""


@slow
class UpgradeFrom_0_2_0(ReleaseUpgradeCase):
    version = "0.2.0"

    def test_r20d_cluster_is_upgraded_node_by_node_and_nothing_stops(self) -> None:
        self.upgrade_and_compare()
        self.use_upgraded_cluster()
        self.restore_old_backup()


@releases.each(since="0.3.0", older_are_slow=True)
class UpgradeFrom(ReleaseUpgradeCase):
    def index_page(self, node: str, volume: str = "kept_data") -> Path:
        return Path(self.lab.folder, node, "lib/volumes", volume, "_data/index.html")

    def publish(self, node: str, text: str) -> None:
        """Writes the page, and waits until the standby copy has it and every node's front door serves it."""
        self.index_page(node).write_text(text)
        copy = self.index_page("n2" if node == "n1" else "n1")
        self.becomes(lambda: self.execute("cat", copy).text, text)
        for door in self.nodes:
            self.becomes(lambda door=door: self.bed.request(door, 80, "/", seconds=2, Host="kept.test").body, text)

    def test_r20d_cluster_is_upgraded_with_its_routes_copies_and_backups(self) -> None:
        repository = self.folder / "repository"
        self.old_swarmctl("volume", "repository", "add", repository)
        file = self.write("kept.yml", KEPT_STACK.replace("REPOSITORY", str(repository)))
        self.old_swarmctl("stack", "deploy", "--quiet", "--resolve-image", "never", "-c", file, "kept")
        (task,) = self.tasks("kept_site")
        node = self.bed.node_of(task)
        self.publish(node, "before")
        # The first scheduled backup may be in progress.
        eventually(lambda: self.assertIn("Saved kept_data", self.old_swarmctl("volume", "backup", "kept_data").stdout))

        self.upgrade_and_compare()
        self.assertEqual([each["ID"] for each in self.tasks("kept_site")], [task["ID"]])
        self.swarmctl("volume", "restore", "kept_data", "--as", "earlier")
        self.assertEqual(self.index_page(node, "earlier").read_text(), "before")
        self.publish(node, "after")
        self.swarmctl("stack", "rm", "kept")
        self.use_upgraded_cluster()
        self.restore_old_backup()


@slow
class ReplacedDaemons(UpgradeCase):
    """The old programs are a copy of today's, which a node treats as another build, like the next release."""

    budget_seconds = 300

    @classmethod
    def old_programs(cls) -> Path:
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="swarm-programs.", dir="/var/tmp")))
        folder.chmod(0o755)
        for program in releases.PROGRAMS:
            shutil.copy(cls.programs / program, folder)
        return folder

    def kill_daemons_ten_times(self) -> None:
        """In each round, one node has no daemon for 2,000 requests, which is ten seconds."""
        # By default a node is down after 15 s, and its tasks are replaced. A busy machine takes that long for a round.
        self.swarmctl("update", "--dispatcher-heartbeat=15s")
        tasks, traffic = self.lasting_tasks(), self.start_traffic(hang_seconds=5)
        for node in (self.nodes * 3)[:10]:
            self.diary.say(f"the daemon of {node} is killed")
            self.kill(node)
            enough = traffic.requests() + 2000
            wait_for(f"2,000 requests without the daemon of {node}", lambda enough=enough: traffic.requests() > enough)
            self.diary.say(f"the daemon of {node} starts")
            self.start(node)
            eventually(lambda: self.bed.get("/nodes"))
        self.assertEqual(self.lasting_tasks(), tasks)
        self.end_without_loss(traffic)
        self.swarmctl("update", "--dispatcher-heartbeat=5s")

    def test_r20d_daemon_restarts_and_upgrades_lose_no_request(self) -> None:
        stored = self.stored()
        self.kill_daemons_ten_times()
        self.upgrade_all()
        self.assert_unchanged(stored, self.stored())
