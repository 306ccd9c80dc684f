"""A cluster of the last release is upgraded node by node. Nothing stops, and its data and its clients work on."""

import json
import shutil
import tempfile
from pathlib import Path
from typing import Any

from dashboard import PASSWORD, Visitor

from harness import IMAGE, eventually, releases, slow, wait_for
from harness.compatibility import id_of, lost_fields
from harness.forge import Repository
from harness.upgrades import FULL_SERVICE, UpgradeCase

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
# Commands of the last release's swarmctl. The folder has the files `text` and `stack.yml`.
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
DEPLOY = ("stack", "deploy", "--resolve-image=never", "-c")
DASHBOARD_PORT = 8443


def stack(step: object) -> dict[str, Any]:
    main = {"image": IMAGE, "command": "sleep 1000", "stop_signal": "KILL", "environment": [f"STEP={step}"]}
    main |= {"networks": ["own"], "deploy": {"update_config": {"monitor": "300ms"}}}
    return {"services": {"main": main}, "networks": {"own": {}}}


class RollingUpgrade(UpgradeCase):
    budget_seconds = 200

    def index_page(self, node: str, volume: str = "kept_data") -> Path:
        return Path(self.lab.folder, node, "lib/volumes", volume, "_data/index.html")

    def publish(self, node: str, text: str) -> None:
        """Writes the page, and waits until the standby copy has it and every node's front door serves it."""
        self.index_page(node).write_text(text)
        copy = self.index_page("n2" if node == "n1" else "n1")
        self.becomes(lambda: self.execute("cat", copy).text, text)
        for door in self.nodes:
            self.becomes(lambda door=door: self.bed.request(door, 80, "/", seconds=2, Host="kept.test").body, text)

    def test_r20d_cluster_is_upgraded_node_by_node_and_nothing_stops(self) -> None:
        node = self.deploy_kept_stack()
        self.follow_branch()
        self.enable_dashboard()
        kept = self.tasks("kept_site")[0]["ID"]
        stored, responses = self.stored(), self.responses()
        self.old_swarmctl("backup", "--key-file", self.folder / "old.key", self.folder / "old.backup")
        self.backed_up = self.cluster_objects("n1")

        self.upgrade_all()
        self.assert_unchanged(stored, self.stored())
        self.assertEqual(list(lost_fields(responses, self.responses())), [])
        self.bed.await_source("branch", "deployed", commit=self.commit)
        self.assertEqual(self.step_of("branch"), 1)
        self.assertNotIn("upgrade-unfinished", self.problems())

        tasks = self.running_tasks()
        self.assertIn(kept, tasks)
        for name in ("kept", "ci"):
            self.assertNotIn("Updating", self.swarmctl(*DEPLOY, f"{name}.yml", name).output)
        self.assertEqual(self.running_tasks(), tasks)
        self.swarmctl("volume", "restore", "kept_data", "--as", "earlier")
        self.assertEqual(self.index_page(node, "earlier").read_text(), "before")
        self.publish(node, "after")
        self.swarmctl("stack", "rm", "kept")
        self.use_old_client()
        self.check_that_old_nodes_are_kept_out()
        self.restore_old_backup()

    def deploy_kept_stack(self) -> str:
        """Returns the node of its task, which has a route, a standby copy and a backup."""
        repository = self.folder / "repository"
        self.old_swarmctl("volume", "repository", "add", repository)
        self.old_swarmctl(*DEPLOY, self.write("kept.yml", KEPT_STACK.replace("REPOSITORY", str(repository))), "kept")
        (task,) = self.tasks("kept_site")
        node = self.bed.node_of(task)
        self.publish(node, "before")
        # The first scheduled backup may be in progress.
        eventually(lambda: self.assertIn("Saved kept_data", self.old_swarmctl("volume", "backup", "kept_data").stdout))
        return node

    def follow_branch(self) -> None:
        forge = self.start_forge()
        self.branch = Repository(forge.folder / "branch")
        self.commit = self.branch.commit({"compose.yml": json.dumps(stack(0))})
        self.old_swarmctl("git", "follow", "--interval=5s", "branch", forge.url("branch"))
        self.bed.await_source("branch", "deployed", commit=self.commit)

    def enable_dashboard(self) -> None:
        link = self.old_swarmctl("dashboard", "enable", "--port", DASHBOARD_PORT).stdout
        self.assertEqual(self.visitor("n1").use_link(link), 200)

    def visitor(self, node: str) -> Visitor:
        return Visitor(self, node, f"https://{self.bed.address(node)}:{DASHBOARD_PORT}")

    def stored(self) -> dict[str, Any]:
        return {key: item for key, item in super().stored().items() if "branch_main" not in str(item.get("Spec"))}

    def running_tasks(self) -> set[str]:
        return {task["ID"] for task in self.bed.get("/tasks", filters={"desired-state": ["running"]})}

    def step_of(self, name: str) -> int:
        (task,) = self.tasks(f"{name}_main")
        return int(task["Spec"]["ContainerSpec"]["Env"][0].removeprefix("STEP="))

    def problems(self) -> set[str]:
        return {row["Kind"] for row in self.bed.get("/swarm/problems", "n2")["Problems"]}

    def check_mixed_cluster(self, older: list[str]) -> None:
        if older == ["n4", "n1", "n3"]:
            self.assertEqual(self.bed.await_leader(), "n1")
            self.commit = self.branch.commit({"compose.yml": json.dumps(stack(1))})
            self.use_clients(step=1)
        elif older == ["n3"]:
            if self.bed.await_leader() == "n3":
                self.kill("n3")
                self.bed.await_leader(other_than="n3")
                self.start("n3")
                self.bed.wait_for_nodes()
            self.use_clients(step=2)
            self.assertIn("upgrade-unfinished", self.problems())
            status = self.swarmctl("status", node="n2", must_succeed=False).stdout
            self.assertRegex(status, rf"waits for 1 of 4 nodes(?s:.*)n3 runs {self.version}")

    def use_clients(self, step: int) -> None:
        """Clients of both versions deploy through the upgraded n2, and dashboards of both change a service."""
        self.old_swarmctl(*DEPLOY, self.write("ci.yml", stack(step)), "ci", node="n2")
        self.deploy(stack(step), stack="today", node="n2")
        self.assertEqual([self.step_of("ci"), self.step_of("today")], [step, step])
        for replicas, node in enumerate(("n2", "n3")):
            visitor = self.visitor(node)
            login = {"name": "admin", "password": PASSWORD}
            self.becomes(lambda v=visitor, n=node, body=login: v.ask("/login", body, node=n).status, 200)
            self.assertEqual(visitor.name(node), "admin")
            scaled = visitor.ask("/services/counted/scale", {"replicas": replicas}, node=node)
            self.assertLess(scaled.status, 300, scaled.body)
            self.becomes(lambda: len(self.tasks("counted")), replicas)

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

    def use_old_client(self) -> None:
        """The last release's swarmctl has the same results as before, and the site answers."""
        self.write("text", "then\n")
        self.write("stack.yml", stack("then"))
        for command in OLD_COMMANDS.format(folder=self.folder).splitlines():
            self.old_swarmctl(*command.split())
        spec = self.bed.get("/services/full")["Spec"]
        self.old_swarmctl("service", "rm", "full")
        self.old_swarmctl(*FULL_SERVICE)
        self.assert_unchanged(spec, self.bed.get("/services/full")["Spec"])
        self.await_secret_and_config()

    def check_that_old_nodes_are_kept_out(self) -> None:
        """Only the raised format refuses the last release, both on a node that goes back and on one that joins."""
        current = self.execute(self.lab.swarmctl, "--version").text.split()[-1]
        reason = f"this node runs {self.version}, and the cluster needs {current} or later: upgrade swarmd"
        self.kill("n4")
        self.start("n4")
        error = ("info", "--format={{.Swarm.Error}}")
        eventually(lambda: self.assertIn(reason, self.old_swarmctl(*error, node="n4").text))
        self.old_swarmctl("leave", "--force", node="n4")
        token = self.swarmctl("token", "worker", "--quiet").text
        self.fails_with(reason, self.old_swarmctl, "join", token, node="n4")
        self.kill("n4")
        self.start_upgraded("n4")
        eventually(lambda: self.swarmctl("info", node="n4"))

    def restore_old_backup(self) -> None:
        """Kills all managers, and restores the backup on the machine that was the worker."""
        for manager in ("n1", "n2", "n3"):
            self.kill(manager)
        options = ("--key-file", self.folder / "old.key", "--advertise-addr", self.bed.address("n4"))
        self.on("n4", "swarmctl", "restore", *options, self.folder / "old.backup")
        self.becomes(lambda: self.cluster_objects("n4"), self.backed_up)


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
