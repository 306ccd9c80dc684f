"""The upgrade from 0.1.0, whose nodes do not read later fields: a feature is refused by name, or waits for them."""

import contextlib
import json
from pathlib import Path

from upgrades import LIMIT_SWAP, ReleaseUpgradeCase

from harness import IMAGE, eventually

NEEDS = "needs version 0.2.0 on every node"
CREATE = "service create --detach --no-resolve-image --name".split()
# The name of each feature in error messages, and the options of a service that uses it.
SERVICE_FEATURES = {
    "a limit of swap": ["--limit-memory=64M", "--memory-swap=0"],
    "a volume with a driver or options": ["--mount=src=v,dst=/v,volume-opt=type=tmpfs,volume-opt=device=tmpfs"],
    "a service in the network bridge, host or none": ["--network=host"],
    "a constraint with in, notin, exists or notexists": ["--constraint=node.hostname in (n1, n2)"],
    "a resource of a kind that people name": ["--generic-resource=gpu=1"],
    "a service with devices, privileges, namespaces or further limits of its nodes": ["--privileged"],
    "a service that mounts an image or a part of a volume": [f"--mount=type=image,src={IMAGE},dst=/i"],
    "a service whose tasks are asked whether they are ready": ["--readiness-tcp=80"],
    "a service that autoscales": ["--limit-cpu=0.2", "--autoscale-max=2", "--autoscale-cpu=50%"],
    "a service whose tasks stay with their volumes": ["--label=swarm.sticky=true"],
    "a job": ["--mode=global-job"],
    "a service with an address of its own": ["--network=name=inner,ip=10.61.0.77"],
}
# The same for whole commands. Some need the objects that `try_every_feature` creates.
OTHER_FEATURES = {
    "an overlay network with a range of addresses or reserved ones": (
        "network create --subnet 10.62.0.0/24 --ip-range 10.62.0.128/25 early"
    ),
    "a macvlan network": "network create --driver macvlan --scope swarm --config-from office early",
    "a secret or config that is a template": "secret create --template-driver golang early {hooks}",
    "a revision of a service or stack": "service rollback --to 1 web",
    "a service with post_start or pre_stop hooks": "stack deploy --resolve-image never -c {hooks} early",
    "a rebalance": "service rebalance leaning",
    "an account at a registry for the whole cluster": "login --username ann --password hush {registry}:5000",
    "an image that is pushed to the cluster": "push early:1",
}
HOOKS = """
services:
  main: {image: "box:1", command: sleep 9, networks: [inner], post_start: [{command: "true"}]}
networks: {inner: {external: true}}
"""


class UpgradeFrom_0_1_0(ReleaseUpgradeCase):
    version = "0.1.0"
    # SYNs are lost while a daemon is down, and their repetitions are answered.
    keeps_data_path = False

    def test_r20d_cluster_is_upgraded_node_by_node_and_nothing_stops(self) -> None:
        self.upgrade_and_compare()
        # What has waited for the last node takes effect by itself.
        for service in ("later", "web"):
            self.becomes(lambda service=service: "VirtualIPs" in self.bed.get(f"/services/{service}")["Endpoint"], True)
        self.swarmctl("service", "rm", "later")
        self.use_upgraded_cluster()
        self.check_that_old_nodes_are_kept_out()
        self.restore_old_backup()

    def refusal(self, *words: object, node: str = "n2", status: int = 1) -> str:
        result = self.on(node, "swarmctl", *words, must_succeed=False)
        self.assertEqual(result.status, status, f"{words}: {result.output}")
        return result.stderr

    def on_upgraded(self, command: str) -> None:
        self.swarmctl(*command.split(), node="n2")

    def check_mixed_cluster(self, older: list[str]) -> None:
        refusal = self.refusal(*LIMIT_SWAP)
        for text in (NEEDS, *(f"node {node} runs 0.1.0" for node in older)):
            self.assertIn(text, refusal)
        job = ("service", "create", "--no-resolve-image", "--mode=global-job", "--name=early", IMAGE)
        self.assertIn(f"a job {NEEDS}", self.refusal(*job))
        if len(older) == 1:
            self.try_every_feature(older[0])
            self.check_warnings(older[0])
            self.check_exec(older[0])

    def try_every_feature(self, old: str) -> None:
        self.on_upgraded("network create --config-only --subnet 10.64.0.0/24 -o parent=eth0 office")
        self.on_upgraded(f"image import {self.image_archive} early:1")
        self.on_upgraded("network create --attachable open")
        # The constraint forces both tasks onto n1; then n2 becomes eligible too.
        self.on_upgraded("node update --label-add place=here n1")
        self.on_upgraded(
            "service create --quiet --no-resolve-image --name leaning --replicas 2 --stop-grace-period 0s "
            f"--constraint node.labels.place==here {IMAGE} sleep 100000"
        )
        self.on_upgraded("node update --label-add place=here n2")

        places = {"hooks": self.write("hooks.yml", HOOKS), "registry": self.bed.address("registry")}
        commands = {feature: [*CREATE, "early", *options, IMAGE] for feature, options in SERVICE_FEATURES.items()}
        commands |= {feature: command.format(**places).split() for feature, command in OTHER_FEATURES.items()}
        for feature, words in commands.items():
            self.assertIn(f"{feature} {NEEDS}: node {old} runs", self.refusal(*words))
        attach = ("run", "--rm", "--network=open", IMAGE, "true")
        reason = f"{NEEDS}: node {old} runs 0.1.0"
        self.assertIn(reason, self.refusal(*attach, status=125))
        # A worker asks a manager, which may be the old one.
        self.assertRegex(self.refusal(*attach, node="n4", status=125), f"{reason}|runs an earlier version")

        self.on_upgraded("service rm leaning")
        for node in ("n1", "n2"):
            self.on_upgraded(f"node update --label-rm place {node}")
        self.on_upgraded("network rm open office")
        self.on_upgraded("image rm early:1")

    def check_warnings(self, old: str) -> None:
        """A virtual IP waits. Clients send volume labels and platforms on their own, so these are no errors either."""
        later = ("later", "--replicas=0", "--network=inner", "--endpoint-mode=vip", IMAGE, "sleep", "9")
        self.assertIn("resolves to its tasks' addresses", self.swarmctl(*CREATE, *later, node="n2").stderr)
        mount = {"Type": "volume", "Source": "labelled", "Target": "/l", "VolumeOptions": {"Labels": {"a": "b"}}}
        task = {
            "ContainerSpec": {"Image": IMAGE, "Mounts": [mount]},
            "Placement": {"Platforms": [{"Architecture": "riscv64", "OS": "linux"}]},
        }
        spec = {"Name": "plainer", "Mode": {"Replicated": {"Replicas": 0}}, "TaskTemplate": task}
        with contextlib.closing(self.lab.api("n2").connection) as connection:
            connection.request("POST", "/v1.47/services/create", json.dumps(spec), {"Content-Type": "application/json"})
            answer = connection.getresponse()
            text = answer.read().decode()
        self.assertEqual(answer.status, 201, text)
        self.assertIn("volumes are created without their labels: a volume with labels needs version 0.2.0", text)
        self.assertIn("tasks may be placed on nodes with another platform than the image: ", text)
        self.assertIn(f"node {old} runs 0.1.0", text)
        self.on_upgraded("service rm plainer")

    def check_exec(self, old: str) -> None:
        tasks = {self.bed.node_of(task): task["ID"] for task in self.tasks("changing", "n2")}
        self.assertEqual(self.swarmctl("exec", tasks["n1"], "echo", "inside", node="n2").stdout, "inside\n")
        self.fails_with(f"node {old} runs 0.1.0", self.swarmctl, "exec", tasks[old], "echo", "inside", node="n2")

    def check_that_old_nodes_are_kept_out(self) -> None:
        """Once a newer field is stored, a downgraded node and an old one that joins are rejected with a reason."""
        reason = "this node runs 0.1.0, and the cluster has stored what only"

        def error() -> str:
            # Restart it as systemd does: the newer network process releases its port too late for the first start.
            pid = Path(self.lab.folder, "n4/swarmd.pid").read_text().strip()
            if self.on("n4", "kill", "-0", pid, must_succeed=False).status != 0:
                self.start("n4")
            return self.swarmctl("info", "--format={{.Swarm.Error}}", node="n4").text

        self.kill("n4")
        self.start("n4")
        eventually(lambda: self.assertIn(reason, error()))
        self.on("n4", "swarmctl", "leave", "--force")
        token = self.swarmctl("token", "worker", "--quiet").text
        self.assertIn(reason, self.refusal("join", token, node="n4"))
        self.kill("n4")
        self.start_upgraded("n4")
        eventually(lambda: self.swarmctl("info", node="n4"))
        self.on("n4", "swarmctl", "join", token)
