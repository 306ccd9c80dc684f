"""How people maintain and replace their machines."""

from habits import DATABASE, HabitCase, with_docker
from harness import eventually


class MachineHabits(HabitCase):
    """Each habit that disturbs a worker has one to itself."""

    managers, workers, budget_seconds, at_once = 1, 3, 100, 3

    def begin_on(self, node: str) -> dict:
        """Starts a database on a worker, by a label that another machine can take over. Returns its `deploy`."""
        self.label(node)
        deploy = {"placement": {"constraints": [f"node.labels.{self.name}==yes"]}}
        self.begin(image=DATABASE, deploy=deploy)
        return deploy

    def label(self, node: str) -> None:
        """Repeats, because Docker's client fails if the node changes between its two requests."""
        eventually(lambda: self.type("node", "update", f"--label-add={self.name}=yes", node))

    @with_docker
    def test_machine_is_replaced_by_an_empty_one_of_its_name(self) -> None:
        deploy = self.begin_on("n2")
        self.type("swarm", "leave", node="n2")
        self.remove_volume(self.data, "n2")
        self.type("node", "rm", "--force", "n2")
        self.up(web=self.service("v2", DATABASE, deploy=deploy))
        token = self.type("swarm", "join-token", "-q", "worker").text
        options = [f"--token={token}", f"--advertise-addr={self.bed.address('n2')}"]
        self.type("swarm", "join", *options, f"{self.bed.address('n1')}:2377", node="n2")
        self.label("n2")
        self.shows("v2: v2")

    def test_worker_leaves_and_joins_again_with_its_data(self) -> None:
        deploy = self.begin_on("n3")
        self.type("leave", node="n3")
        self.type("node", "rm", "--force", "n3")
        token = self.type("token", "worker", "-q").text.split()
        self.type("join", f"--advertise-addr={self.bed.address('n3')}", *token, node="n3")
        self.label("n3")
        self.up(web=self.service("v2", DATABASE, deploy=deploy))
        self.shows("v2: v1 v2")

    @with_docker
    def test_machine_is_drained_cleaned_and_restarted(self) -> None:
        self.begin_on("n4")
        self.by_hand("touch /data/later", f"{self.data}:/data", node="n4")
        eventually(lambda: self.type("node", "update", "--availability=drain", "n4"))
        self.becomes(lambda: self.containers(self.web, "n4"), [])
        self.type("system", "prune", "--force", "--volumes", node="n4")
        self.kill("n4")
        self.start("n4")
        eventually(lambda: self.type("node", "update", "--availability=active", "n4"))
        self.shows("v1: later v1")


class ClusterHabits(HabitCase):
    managers, workers, budget_seconds = 1, 1, 100

    @with_docker
    def test_database_is_carried_to_another_machine(self) -> None:
        self.begin(image=DATABASE)
        self.stop()
        self.by_hand("tar -cf /here/data.tar -C /data .", f"{self.data}:/data")
        self.by_hand("tar -xf /here/data.tar -C /data; touch /data/carried", f"{self.data}:/data", node="n2")
        self.up(web=self.service("v2", DATABASE, node="n2", deploy={"replicas": 1}))
        self.shows("v2: carried v1 v2")

    def test_new_stack_starts_while_a_worker_is_off(self) -> None:
        self.type("system", "stop", node="n2")
        self.kill("n2")
        self.begin(image=DATABASE, node="")

    @with_docker
    def test_cluster_is_made_anew_over_its_volumes(self) -> None:
        self.begin(image=DATABASE)
        self.type("swarm", "leave", "--force")
        self.type("swarm", "init", f"--advertise-addr={self.bed.address('n1')}")
        self.up(web=self.service("v2", DATABASE))
        self.shows("v2: v1 v2")
