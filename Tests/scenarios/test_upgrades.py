"""A cluster of each release is upgraded node by node. Nothing stops, and its data and its clients work on."""

import shutil
import tempfile
from pathlib import Path
from typing import Any

from harness import eventually, releases, slow, wait_for
from harness.compatibility import id_of, lost_fields
from harness.upgrades import FULL_SERVICE, STACK, UpgradeCase

# Commands of the first release's swarmctl. The folder has the files `text` and `stack.yml`.
OLD_COMMANDS = """\
node ls --filter role=manager
node inspect n2
node ps n2
node update --label-add zone=a n2
node update --label-rm zone n2
service ls
service ps --no-trunc web
service inspect web
service logs --tail 1 web
service scale counted=2
service update --no-resolve-image --env-add THEN=1 changing
service rollback changing
stack config -c {folder}/stack.yml
stack deploy --resolve-image never -c {folder}/stack.yml then
stack ls
stack services then
stack ps then
stack rm then
image ls
image inspect box:1
image tag box:1 box:then
image rm box:then
network ls
network create --subnet 10.63.0.0/24 --gateway 10.63.0.1 --internal --attachable --label a=b then
network inspect then
network rm then
secret create --label a=b then {folder}/text
secret ls
secret inspect then
secret rm then
config create --label a=b then {folder}/text
config ls
config inspect then
config rm then
volume create --label a=b then
volume ls
volume inspect then
volume rm then
token worker --quiet
update --task-history-limit 4
ca show
backup --key-file {folder}/later.key {folder}/later.backup
events --since 1h --until 0s
info
version"""
API_PATHS = """/version /info /swarm /nodes /nodes/n3 /services /services/web /services/full /tasks/{task} /networks
    /networks/inner /secrets /secrets/password /configs /configs/motto /images/json /images/box:1/json /volumes
    /volumes/data /containers/json /swarm/network/check"""
LIMIT_SWAP = ("service", "update", "--no-resolve-image", "--limit-memory=64M", "--memory-swap=0", "changing")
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


class ReleaseUpgradeCase(UpgradeCase):
    def upgrade_and_compare(self) -> None:
        """Takes a backup with the old programs, and upgrades. The state and the API's fields must stay."""
        stored, responses = self.stored(), self.responses()
        self.old_swarmctl("backup", "--key-file", self.folder / "old.key", self.folder / "old.backup")
        self.backed_up = self.cluster_objects("n1")
        self.upgrade_all()
        self.assert_unchanged(stored, self.stored())
        self.assertEqual(list(lost_fields(responses, self.responses())), [])

    def responses(self) -> dict[str, Any]:
        return {path: self.bed.get(path) for path in API_PATHS.format(task=min(self.lasting_tasks())[0]).split()}

    def cluster_objects(self, node: str) -> set[tuple[str, str, str]]:
        return {
            (kind, id_of(item), item.get("Name") or item["Spec"]["Name"])
            for kind in ("secrets", "configs", "networks", "services")
            for item in self.bed.get(f"/{kind}", node)
            # Today's nodes also list their local networks.
            if item.get("Scope", "swarm") == "swarm"
        }

    def use_upgraded_cluster(self) -> None:
        """The old swarmctl works with the same results, the site answers, and a newer field can be stored."""
        self.write("text", "then\n")
        self.write("stack.yml", STACK)
        for command in OLD_COMMANDS.format(folder=self.folder).splitlines():
            self.old_swarmctl(*command.split())
        spec = self.bed.get("/services/full")["Spec"]
        self.old_swarmctl("service", "rm", "full")
        self.old_swarmctl(*FULL_SERVICE)
        self.assert_unchanged(spec, self.bed.get("/services/full")["Spec"])
        self.await_secret_and_config()
        self.swarmctl(*LIMIT_SWAP, node="n2")
        swap = "--format={{.Spec.TaskTemplate.Resources.SwapBytes}}"
        self.assertEqual(self.swarmctl("service", "inspect", "changing", swap, node="n3").text, "0")

    def restore_old_backup(self) -> None:
        """Kills all managers, and restores the backup on the machine that was the worker."""
        self.on("n4", "swarmctl", "leave", "--force")
        for manager in ("n1", "n2", "n3"):
            self.kill(manager)
        options = ("--key-file", self.folder / "old.key", "--advertise-addr", self.bed.address("n4"))
        self.on("n4", "swarmctl", "restore", *options, self.folder / "old.backup")
        self.becomes(lambda: self.cluster_objects("n4"), self.backed_up)


class UpgradeFrom_0_2_0(ReleaseUpgradeCase):
    version = "0.2.0"

    def test_r20d_cluster_is_upgraded_node_by_node_and_nothing_stops(self) -> None:
        self.upgrade_and_compare()
        self.use_upgraded_cluster()
        self.restore_old_backup()


@releases.each(since="0.3.0")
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
