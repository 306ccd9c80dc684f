"""What test_upgrades.py shares with other scenarios."""

from typing import Any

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
