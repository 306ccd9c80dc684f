"""Nodes whose disks run out of space or inodes."""

import re
from pathlib import Path

from full_disks import CONFIG_BYTES, CONFIGS_IN_SEGMENT, FILL, FILLER, INODES, STATE, SmallDiskCase

from harness import IMAGE, LabCase, slow
from harness.disks import replace_disk


@slow
class FullSoleManager(SmallDiskCase):
    def test_it_warns_uses_its_reserve_and_resumes_after_a_prune(self) -> None:
        unused = self.add_image()
        self.assertFalse(self.warns())
        self.fill()
        self.becomes(self.warns, True)
        self.exhaust()
        self.assertGreaterEqual(len(self.acknowledged), 2 * CONFIGS_IN_SEGMENT)
        self.assertIn(unused, self.swarmctl("system", "prune", "-f").stdout)
        self.expect_resumed()
        self.free()
        self.becomes(self.warns, False)

    def test_it_resumes_once_there_are_inodes(self) -> None:
        self.swarmctl("run", "--name", self.name, IMAGE, "true")
        self.fill(resource="inodes")
        self.exhaust()
        self.swarmctl("rm", self.name)
        self.free()
        self.expect_resumed()

    def test_it_starts_without_room_and_a_prune_spares_the_clusters_images(self) -> None:
        pushed = self.add_image("kept:1", size=1000)
        self.swarmctl("push", "kept:1")
        unused = self.add_image()
        self.kill("n1")
        # With holes where it is unwritten, the log has no room after its last block.
        make_sparse = "for f in log-*; do cp --sparse=always $f copy; mv copy $f; done"
        self.on("n1", "sh", "-ec", f"cd {STATE}/raft; rm -f reserve *.tmp; {make_sparse}; sync -f .")
        self.fill()
        # The next large entry is torn, and the recovery lacks the room to overwrite the rest of its segment.
        self.on("n1", "truncate", "-s", f"-{CONFIG_BYTES // 2}", f"{FILLER}/zeros")
        self.start("n1")
        self.exhaust()
        self.kill("n1")
        self.fill()
        self.start("n1")
        self.becomes(self.state, "error")
        self.swarmctl("system", "df")
        self.assertIn(unused, self.docker("system", "prune", "-af").stdout)
        self.expect_resumed()
        self.swarmctl("pull", "kept:1")
        self.assertEqual(self.bed.get("/images/kept:1/json")["Id"], pushed)


class FilledCase(LabCase):
    """A sole manager with a small disk, which its tasks fill."""

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        replace_disk(cls.lab, "n1", "tmpfs", 300, STATE)
        cls.bed.wait_for_nodes()

    def video(self, **settings: object) -> dict[str, object]:
        return {"services": {"video": {"image": IMAGE, "init": True, "command": "sleep 999"} | settings}}

    def write_in(self, slot: int, script: str) -> None:
        self.swarmctl("exec", f"{self.name}_video.{slot}", "sh", "-c", script, must_succeed=False)

    def status(self) -> str:
        return self.swarmctl("status", must_succeed=False).stdout

    def free_mebibytes(self) -> int:
        return int(self.on("n1", "df", "--output=avail", "-m", STATE).text.split()[-1])

    def follow_advice(self, pattern: str) -> None:
        self.becomes(lambda: bool(re.search(pattern, self.status())), True)
        self.on("n1", *re.findall(pattern, self.status())[0].split())


class FilledByATask(FilledCase):
    def test_the_advised_update_frees_the_disk(self) -> None:
        self.deploy(self.video(deploy={"update_config": {"monitor": "1s"}}))
        self.write_in(1, "cat /dev/zero >/tmp/transcode")
        self.follow_advice(rf"swarmctl service update --force {self.name}_video")
        self.assertGreater(self.free_mebibytes(), 200)


@slow
class FilledInOtherWays(FilledCase):
    budget_seconds = 200

    def test_a_deployment_begins_with_the_replica_that_has_taken_the_inodes(self) -> None:
        self.deploy(self.video(deploy={"replicas": 2}))
        self.write_in(2, "seq 8000 | sed s,^,/tmp/, | xargs touch")
        self.becomes(lambda: f"inodes are files and logs of {self.name}_video.2" in self.status(), True)
        self.deploy(self.video(deploy={"replicas": 2}, tmpfs=["/tmp"]))
        self.becomes(lambda: "inodes" in self.status(), False)

    def test_a_task_whose_end_frees_too_little_runs_on(self) -> None:
        self.deploy(self.video())
        (before,) = self.tasks(f"{self.name}_video")
        self.write_in(1, "truncate -s 1G /tmp/sparse; head -c 1000000 /dev/zero >/tmp/small")
        self.addCleanup(self.on, "n1", "rm", FILLER)
        self.on("n1", "sh", "-c", f"! cat /dev/zero >{FILLER}")
        self.fails_with("no space left", self.swarmctl, "service", "update", "--force", f"{self.name}_video")
        self.assertEqual([task["ID"] for task in self.tasks(f"{self.name}_video")], [before["ID"]])

    def test_a_live_volume_is_named_and_its_removal_is_not_advised(self) -> None:
        self.deploy(self.video(volumes=["films:/films"]) | {"volumes": {"films": {}}})
        self.write_in(1, "cat /dev/zero >/films/long")
        self.becomes(lambda: f"MiB are in the volume {self.name}_films" in self.status(), True)
        self.assertNotIn("volume rm", self.status())
        [advice] = re.findall(r"swarmctl (volume inspect \S+)", self.status())
        self.on("n1", "rm", self.swarmctl(*advice.split(), "--format", "{{.Mountpoint}}").text + "/long")
        self.becomes(lambda: "disk space" in self.status(), False)

    def test_the_advised_commands_free_data_that_was_kept_aside(self) -> None:
        bound, volume = f"{STATE}/uploads", f"{self.name}-aside-20261225T140320"
        aside, used = f"{bound}.before-20261225140320", f"{bound}.before-20261224140320"
        self.on("n1", "mkdir", bound, aside, used)
        self.deploy(self.video(volumes=[f"{bound}:/uploads", f"{used}:/former:ro"]))
        self.swarmctl("volume", "create", "--label", f"swarm.volume.aside-of={self.name}", volume)
        for folder in (aside, used):
            self.on("n1", "fallocate", "-l", "8M", f"{folder}/photo")
        self.on("n1", "sh", "-c", f"! cat /dev/zero >{STATE}/volumes/{volume}/_data/rows")
        self.becomes(lambda: re.findall(r"rm -r (\S+)", self.status()), [aside])
        self.on("n1", "rm", "-r", aside, f"{used}/photo")
        self.becomes(lambda: bool(re.search(r"\(1[56] of 300 MiB were free", self.status())), True)
        self.follow_advice(rf"swarmctl volume rm {volume}")
        self.assertGreater(self.free_mebibytes(), 200)


@slow
class SuspendedByATask(SmallDiskCase):
    def test_the_advised_command_lets_the_manager_resume(self) -> None:
        self.swarmctl("service", "create", "--name", self.name, "--no-resolve-image", IMAGE, "sleep", "9999")
        self.swarmctl("exec", f"{self.name}.1", "sh", "-c", "! cat /dev/zero >/tmp/transcode")
        self.exhaust()

        def advice() -> list[str]:
            return re.findall(r"swarmctl (rm --force \S+)", self.swarmctl("status", must_succeed=False).stdout)

        self.becomes(lambda: len(advice()), 1)
        self.swarmctl(*advice()[0].split())
        self.expect_resumed()
        self.swarmctl("service", "rm", self.name)
        # A replacement may still be starting.
        self.becomes(lambda: len(self.bed.get("/tasks")), 1)
        self.becomes(lambda: self.running("n1"), self.before["n1"])


@slow
class SoleManagerFullOfImages(SmallDiskCase):
    def test_a_prune_takes_the_clusters_unneeded_images_and_spares_the_history(self) -> None:
        sizes = {"app:1": 15 << 20, "app:2": 1000, "app:3": 1000, "app:4": 1000}
        images = [self.add_image(name, size=size) for name, size in sizes.items()]
        for name in sizes:
            self.swarmctl("push", name)
        unpushed = self.add_image("local:1", size=1000)
        self.swarmctl("service", "create", "--detach", "--replicas=0", "--name=app", "app:2", "true")
        self.swarmctl("service", "update", "--detach", "--image=app:3", "app")
        self.swarmctl("service", "update", "--detach", "--no-resolve-image", "--image=local:1", "app")
        self.fill()
        self.exhaust()
        self.swarmctl("system", "prune", "--all", "--force")
        left = {image["Id"] for image in self.bed.get("/images/json")}
        self.assertEqual([image in left for image in [*images, unpushed]], [False, True, True, True, True])
        self.expect_resumed()


@slow
class FullSoleManagerOnExt4(FullSoleManager):
    budget_seconds = 200

    @classmethod
    def mount(cls, node: str) -> str:
        disk = cls.bed.work / f"{node}.ext4"
        return f"mkfs.ext4 -q -b 4096 -N {INODES} {disk} 300M && mount -o loop {disk} {STATE}"


@slow
class FullNodesOfACluster(SmallDiskCase):
    managers, workers = 3, 1
    budget_seconds = 300

    def roles(self) -> list[str]:
        """The managers, the leader first."""
        leader = self.lab.leader()
        return sorted(self.nodes[:3], key=lambda node: node != leader)

    def test_a_worker_starts_warns_and_prunes(self) -> None:
        unused = self.add_image(node="n4")
        self.swarmctl("run", IMAGE, "true", node="n4")
        self.kill("n4")
        for resource in FILL:
            self.fill("n4", resource)
        self.start("n4")
        self.becomes(lambda: self.warns("n4"), True)
        self.assertIn(unused, self.swarmctl("system", "prune", "-f", node="n4").stdout)
        self.assertEqual(len(self.bed.get("/containers/json", "n4", all="1")), 1)

    def test_the_others_go_on_without_a_leader_or_follower_which_then_catches_up(self) -> None:
        for rank in (0, 1):
            roles = self.roles()
            full, other = roles[rank], roles[2]
            self.fill(full)
            self.exhaust(full, through=other)
            self.store(other)
            self.free(full)
            self.expect_resumed(full)

    def test_a_full_manager_prunes_after_the_majority_is_suspended(self) -> None:
        leader, first, last = self.roles()
        unused = self.add_image(node=last)
        for node in (first, leader):
            self.fill(node)
            self.exhaust(node, through=leader)
        self.fill(last)
        self.becomes(lambda: self.warns(last), True)
        self.assertIn("networks were not pruned", self.swarmctl("network", "prune", "-f", node=last).stderr)
        self.assertIn(unused, self.docker("system", "prune", "-f", node=last).stdout)
        for node in (first, leader, last):
            self.free(node)
        for node in (first, leader):
            self.expect_resumed(node)

    def test_a_suspended_manager_is_demoted_and_promoted(self) -> None:
        leader, full, _ = self.roles()
        self.fill(full)
        self.exhaust(full, through=leader)
        self.swarmctl("node", "demote", full, node=leader)
        self.free(full)
        self.becomes(lambda: self.on(full, "test", "!", "-e", f"{STATE}/raft").status, 0)
        self.swarmctl("node", "promote", full, node=leader)
        self.becomes(lambda: self.swarmctl("node", "ls", node=full).text.count("Reachable"), 2)
        self.expect_resumed(full)

    def test_a_log_that_is_deleted_for_room_is_not_begun_again(self) -> None:
        leader, full, _ = self.roles()
        self.fill(full)
        self.exhaust(full, through=leader)
        self.on(full, "rm", "-r", f"{STATE}/raft")
        self.becomes(lambda: "raft is gone" in self.swarmctl("info", node=full).output, True)
        self.free(full)
        self.swarmctl("join", "--renew", self.swarmctl("token", "manager", "-q", node=leader).text, node=full)
        self.expect_resumed(full)


@slow
class FullDuringASnapshot(SmallDiskCase):
    budget_seconds = 300

    def test_the_log_goes_on_without_the_snapshot(self) -> None:
        # A snapshot is due after 256 MiB of entries, and needs as much again.
        self.on("n1", "mount", "-o", "remount,size=330m", STATE)
        for _ in range((256 << 20) // CONFIG_BYTES + 1):
            self.store()
        log = Path(self.lab.folder, "n1/swarmd.log")
        self.becomes(lambda: ".aside.tmp: No space left" in log.read_text(), True)
        for _ in range(2 * CONFIGS_IN_SEGMENT):
            self.store()
        self.assertEqual(self.state(), "active")
