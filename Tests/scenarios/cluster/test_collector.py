"""The disk does not fill with what the cluster has made, and nothing goes that is still needed."""

import io
import json
import os
import tarfile

from harness import IMAGE, LabCase, slow
from harness.forge import Repository

STORE = "/var/lib/swarm/images"
MIB = 1 << 20
REVISIONS = 10
QUICK = {"command": "sleep 999", "stop_signal": "KILL", "deploy": {"update_config": {"monitor": "1ms"}}}
DOCKERFILE = f"FROM {IMAGE}\nCOPY blob /\n"


def layer(size: int) -> bytes:
    """An archive with one file of random bytes."""
    result, entry = io.BytesIO(), tarfile.TarInfo("blob")
    entry.size = size
    with tarfile.open(fileobj=result, mode="w") as archive:
        archive.addfile(entry, io.BytesIO(os.urandom(size)))
    return result.getvalue()


class SmallDisks:
    """Gives the images of each node a disk of their own."""

    disk_bytes = 48 * MIB

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        for node in cls.nodes:
            cls.bed.control("kill", node)
            mount = f"mkdir {STORE}; mount -t tmpfs -o size={cls.disk_bytes},mode=700 tmpfs {STORE}"
            cls.bed.on(node, "sh", "-ec", f"mv {STORE} {STORE}.old; {mount}; cp -a {STORE}.old/. {STORE}")
            cls.bed.control("start", node)
        cls.bed.wait_for_nodes()

    def fill(self, node: str = "n1") -> None:
        """Leaves 7 % of the disk free until the test ends."""
        blocks, size = map(int, self.on(node, "stat", "-f", "-c", "%a %S", STORE).text.split())
        self.on(node, "fallocate", "-l", blocks * size - self.disk_bytes * 7 // 100, f"{STORE}/filler")
        self.addCleanup(self.on, node, "rm", f"{STORE}/filler")

    def overflow(self, node: str = "n1") -> None:
        """Imports more than fits. The collector has taken all that it may when this returns."""
        (self.folder / "large.tar").write_bytes(layer(self.disk_bytes))
        self.assertNotEqual(self.swarmctl("image", "import", "large.tar", node=node, must_succeed=False).status, 0)

    def restart_later(self, node: str, seconds: int, *options: str) -> None:
        self.kill(node)
        self.bed.control("start", "--clock-offset", str(seconds), node, "--", *options)

    def change(self, size: int = MIB) -> None:
        self.write("web/Dockerfile", DOCKERFILE)
        (self.folder / "web/blob").write_bytes(os.urandom(size))

    def container(self, stack: str = "") -> dict:
        return self.bed.get(f"/services/{stack or self.name}_web")["Spec"]["TaskTemplate"]["ContainerSpec"]

    def release(self, *words: str, size: int = MIB, **settings: object) -> str:
        """Deploys a new build, and returns its image."""
        self.change(size)
        self.deploy({"services": {"web": QUICK | {"build": "web"} | settings}}, "--quiet", *words)
        return self.container()["Image"]

    def present(self, images: list[str], node: str = "n1") -> list[str]:
        """Those of the ids, tags and pinned names that the node has."""
        stored = self.bed.get("/images/json", node)
        names = {name.split("@")[-1] for one in stored for name in [one["Id"], *one["RepoTags"], *one["RepoDigests"]]}
        return [image for image in images if image.split("@")[-1] in names]

    def return_to_oldest_revision(self) -> None:
        oldest = self.bed.get(f"/stacks/{self.name}/revisions")[-1]["Number"]
        self.swarmctl("stack", "rollback", "--to", oldest, self.name)


class Deployments(SmallDisks, LabCase):
    budget_seconds = 60

    def test_old_builds_make_room_and_the_history_stays(self) -> None:
        self.change(100)
        by_hand = [self.swarmctl("build", "--quiet", "web").text, IMAGE, "keepsake:1"]
        self.swarmctl("tag", self.release(), "keepsake:1")
        images = [self.release("--detach", size=3 * MIB // 4) for _ in range(34)]
        self.assertEqual(self.present(by_hand), by_hand)
        self.assertEqual(self.present(images[-REVISIONS:]), images[-REVISIONS:])
        self.swarmctl("system", "prune", "--all", "--force")
        self.assertEqual(self.present(by_hand), [])
        self.assertEqual(self.present(images[-REVISIONS:]), images[-REVISIONS:])
        self.return_to_oldest_revision()
        self.assertEqual(self.container()["Image"], images[-REVISIONS])


@slow
class ReclaimableSpace(LabCase):
    def test_only_what_a_prune_frees_is_reclaimable(self) -> None:
        def reclaimable() -> list[str]:
            return self.swarmctl("system", "df", "--format={{.Type}}: {{.Reclaimable}}").stdout.splitlines()

        for volume in ("named", "spare"):
            self.swarmctl("run", "--rm", f"--volume={volume}:/d", IMAGE, "sh", "-c", "head -c 1000 /dev/zero >/d/f")
        options = ("--no-resolve-image", "--replicas=0", "--mount=source=named,target=/d")
        self.swarmctl("service", "create", *options, IMAGE, "true")
        self.becomes(lambda: reclaimable()[2], "Local Volumes: 1kB (50%)")
        self.swarmctl("volume", "prune", "--all", "--force")
        self.swarmctl("image", "prune", "--all", "--force")
        self.assertLess({"Images: 0B (0%)", "Local Volumes: 0B (0%)"}, set(reclaimable()))


@slow
class CopiesOnOtherNodes(SmallDisks, LabCase):
    managers, workers, budget_seconds = 2, 1, 200

    def test_builds_and_shipped_folders_leave_managers_and_workers(self) -> None:
        everywhere = {"mode": "global", "update_config": {"monitor": "1ms", "parallelism": 0}}
        settings = {"volumes": ["./site:/site:ro"], "deploy": everywhere}
        images = []
        for _ in range(26):
            self.write("site/page", os.urandom(MIB // 4).hex())
            images += [self.release("--ship-files", size=MIB // 2, **settings), self.container()["Mounts"][0]["Source"]]
        history = images[-2 * REVISIONS :]
        for node in self.nodes:
            self.assertEqual(self.present(images[:2] + history, node), history, node)
        self.return_to_oldest_revision()


@slow
class WithoutManagers(SmallDisks, LabCase):
    workers = 1

    def test_worker_keeps_the_clusters_images_until_a_manager_answers(self) -> None:
        on_worker = QUICK["deploy"] | {"placement": {"constraints": ["node.role==worker"]}}
        images = [self.release(deploy=on_worker) for _ in range(3)]
        self.swarmctl("stack", "rm", self.name)
        self.kill("n1")
        self.overflow("n2")
        self.swarmctl("image", "prune", "--all", "--force", node="n2")
        self.assertEqual(self.present(images, "n2"), images)
        self.start("n1")
        self.fill("n2")
        # The cluster's registry still has a name for the last one.
        self.becomes(lambda: self.present(images, "n2"), images[-1:], 90)


@slow
class PulledImages(SmallDisks, LabCase):
    registry = f"{LabCase.host_address}:8090"
    insecure = f"--insecure-registry={registry}"

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()

    def pull(self, tag: str, size: int, **options: object) -> str:
        self.forge.push_image(layer(size), tag)
        self.swarmctl("pull", f"{self.registry}/app:{tag}", **options)
        return f"{self.registry}/app:{tag}"

    def test_pull_gets_room_unless_the_collector_is_off_and_the_limit_spares_services(self) -> None:
        self.restart_later("n1", 0, self.insecure)
        idle, needed = self.pull("idle", 12 * MIB), self.pull("needed", MIB)
        self.swarmctl("service", "create", "--detach", "--replicas=0", "--name", self.name, needed, "true")
        self.restart_later("n1", 900, self.insecure, "--no-collector")
        self.bed.wait_for_nodes()
        new = self.pull("new", 12 * MIB, must_succeed=False)
        self.assertEqual(self.present([idle, needed, new]), [idle, needed])
        self.restart_later("n1", 900, self.insecure)
        self.bed.wait_for_nodes()
        self.pull("new", 12 * MIB)
        self.assertEqual(self.present([idle, needed, new]), [needed, new])
        self.restart_later("n1", 1800, "--image-limit=1kB")
        self.becomes(lambda: self.present([IMAGE, needed, new]), [IMAGE, needed])


@slow
class Leftovers(SmallDisks, LabCase):
    budget_seconds = 200

    def test_ended_preview_loses_its_image_and_a_live_one_keeps_it(self) -> None:
        forge = self.start_forge()
        self.swarmctl("image", "push", IMAGE)
        repository = Repository(forge.folder / self.name)
        file = json.dumps({"services": {"web": QUICK | {"build": "."}}})
        for branch in ("try1", "try2", "other"):
            repository.commit({"compose.yml": file, "Dockerfile": DOCKERFILE, "blob": branch})
            repository.git("branch", branch)
        options = ["--previews=try*", "--preview-domain=a.test", "--interval=2s"]
        self.swarmctl("git", "follow", self.name, forge.url(self.name), *options)
        self.becomes(lambda: [view["State"] for view in self.bed.get("/sources")], ["deployed"] * 3)
        images = [self.container(self.name + suffix)["Image"] for suffix in ("--try1", "--try2", "")]
        repository.git("branch", "-D", "try1")
        self.fill()
        self.becomes(lambda: self.present(images), images[1:], 120)

    def test_replaced_secrets_and_configs_go_with_their_revisions(self) -> None:
        def names(kind: str) -> set[str]:
            return {item["Spec"]["Name"] for item in self.bed.get(f"/{kind}s")}

        by_hand, versions = f"{self.name}_key-0123abcd", []
        for kind in ("secret", "config"):
            self.swarmctl(kind, "create", f"--label=com.docker.stack.namespace={self.name}", by_hand, "-", input="mine")
        web = QUICK | {"image": IMAGE, "secrets": ["key"], "configs": ["key"]}
        for number in range(REVISIONS + 2):
            key = {"key": {"file": str(self.write("key", str(number)))}}
            self.deploy({"services": {"web": web}, "secrets": key, "configs": key}, "--detach")
            versions.append(self.container()["Secrets"][0]["SecretName"])
        self.becomes(lambda: [names("secret"), names("config")], [{by_hand, *versions[2:]}] * 2, 90)
        self.return_to_oldest_revision()

    def test_build_that_lacks_room_takes_that_of_old_builds(self) -> None:
        old = self.release(size=12 * MIB)
        self.release(size=100)
        self.swarmctl("stack", "rm", self.name)
        self.becomes(lambda: self.swarmctl("ps", "--all", "--quiet", f"--filter=name={self.name}").text, "")
        # A push makes the manager review its copies at once.
        self.release(size=100)
        new = self.release(size=12 * MIB)
        self.assertEqual(self.present([old, new]), [new])


@slow
class RollbackAfterALoss(SmallDisks, LabCase):
    managers, budget_seconds = 3, 200

    def test_oldest_revision_runs_after_a_collection_and_the_loss_of_its_builder(self) -> None:
        placed = QUICK["deploy"] | {"placement": {"constraints": ["node.hostname==n3"]}}
        web, images = QUICK | {"build": "web", "secrets": ["key"], "deploy": placed}, []
        for number in range(REVISIONS + 2):
            self.change(MIB // 4)
            self.deploy({"services": {"web": web}, "secrets": {"key": {"content": f"key {number}"}}}, "--quiet")
            images.append(self.container()["Image"])
        oldest = self.bed.get(f"/stacks/{self.name}/revisions")[-1]["Number"]
        self.becomes(lambda: len(self.bed.get("/secrets")), REVISIONS)
        for node in ("n2", "n3"):
            self.fill(node)
            self.becomes(lambda node=node: self.present(images, node), images[-REVISIONS:])
        self.kill("n1")
        self.docker("system", "prune", "--all", "--force", node="n3")
        self.swarmctl("stack", "rollback", "--to", oldest, self.name, node="n2")
        [task] = self.tasks(f"{self.name}_web", "n2")
        self.assertEqual(task["Spec"]["ContainerSpec"]["Image"], images[-REVISIONS])
        self.assertEqual(self.swarmctl("exec", task["ID"], "cat", "/run/secrets/key", node="n2").text, "key 2")
