"""Restarts, reboots and repairs by hand lose no writes, and stop no task that could run on."""

from planned_events import LEASE_SECONDS, VOLUMES, PlannedCase

from harness import IMAGE, Testbed, eventually, networks, slow

# Longer than the managers wait for a lost node, and than a lease without a grantor.
OUTAGE_SECONDS = 60


class LastNodeAtHome(networks.TwoHomes):
    def homes(self, bed: Testbed) -> list[str]:
        return bed.lab.nodes[-1:]


@slow
class CopyAtHome(PlannedCase):
    managers, workers, budget_seconds = 1, 2, 200
    profile = LastNodeAtHome()

    def test_task_on_a_worker_outlasts_the_managers_machine(self) -> None:
        self.protect("n2", "n3")
        self.switch_off("n1")
        self.assert_outlasts(["n1"], "n2", LEASE_SECONDS)

    def test_it_needs_no_daemon_for_that(self) -> None:
        self.protect("n2", "n3")
        self.assert_runs("n2", 3)
        self.switch_off("n1")
        self.kill("n2")
        self.kill("n3")
        self.assert_outlasts(self.nodes, "n2", LEASE_SECONDS)

    def test_task_on_the_manager_outlasts_its_daemon(self) -> None:
        self.protect("n1", "n3")
        self.assert_runs("n1", 3)
        self.kill("n1")
        self.assert_outlasts(["n1"], "n1", LEASE_SECONDS)


@slow
class TaskAndCopyAtHome(PlannedCase):
    managers, workers, budget_seconds = 1, 2, 200
    profile = networks.TwoHomes()

    def test_task_outlasts_the_managers_daemon(self) -> None:
        self.protect("n2", "n3")
        self.assert_runs("n2", 3)
        self.kill("n1")
        self.assert_outlasts(["n1"], "n2", OUTAGE_SECONDS)

    def test_task_outlasts_the_managers_reboot(self) -> None:
        self.protect("n2", "n3")
        self.swarmctl("system", "stop")
        self.switch_off("n1")
        self.assert_outlasts(["n1"], "n2", LEASE_SECONDS)


@slow
class PlannedOutages(PlannedCase):
    managers, workers, budget_seconds = 1, 2, 400

    def test_task_serves_while_its_daemon_is_away(self) -> None:
        self.protect("n2", "n3")
        self.assert_runs("n2", 3)
        self.kill("n2")
        self.assert_runs("n2", OUTAGE_SECONDS)
        self.assertEqual(self.starts("n3"), 1)
        self.assertIn("If only swarmd is away on n2", self.swarmctl("volume", "use", self.name).text)
        listing = self.swarmctl("service", "ps", self.name).output
        self.assertIn("may still be running on n2", listing)
        self.assertNotIn("waits for its data", listing)
        self.assert_outlasts(["n2"], "n2", 0)

    def test_task_outlasts_the_reboot_of_the_manager_with_its_copy(self) -> None:
        self.protect("n2", "n1")
        self.swarmctl("system", "stop")
        self.switch_off("n1")
        self.assert_outlasts(["n1"], "n2", OUTAGE_SECONDS)

    def reboot_source(self, meanwhile: str = "true") -> None:
        self.protect("n2", "n3")
        self.swarmctl("system", "stop", node="n2")
        self.kill("n2")
        self.on("n2", "sh", "-c", meanwhile)
        self.becomes(self.starts, 2)

    def folders(self) -> list[str]:
        return [name for name in self.on("n2", "ls", VOLUMES).text.split() if name.startswith(self.name)]

    def test_rebooted_node_has_the_next_copy_and_nothing_else(self) -> None:
        self.reboot_source()
        self.start("n2")
        self.await_copy("n2")
        self.assertEqual(self.folders(), [self.name])

    def test_rebooted_node_keeps_nothing_if_a_third_has_the_copy(self) -> None:
        self.reboot_source()
        self.allow("n1")
        self.await_copy("n1")
        # Otherwise the copy would in time leave the only manager for that worker.
        self.swarmctl("node", "update", "--label-rm", self.name, "n2")
        self.start("n2")
        self.becomes(self.folders, [])

    def test_write_after_the_last_refresh_is_kept_aside(self) -> None:
        self.reboot_source(f"echo late >{VOLUMES}/{self.name}/_data/starts")
        self.start("n2")
        self.await_copy("n2")
        self.assertEqual(self.on("n2", "sh", "-c", f"cat {VOLUMES}/{self.name}-aside-*/_data/starts").text, "late")


@slow
class HalfCopiedVolumes(PlannedCase):
    managers, workers, at_once = 1, 1, 3

    def lose_data(self) -> None:
        self.create("n1", "found=$(ls /data); echo $found >/data/found")
        eventually(lambda: self.page("/found"))
        self.swarmctl("service", "scale", f"{self.name}=0")
        self.becomes(lambda: self.swarmctl("ps", "-qf", f"name={self.name}").text, "")
        self.on("n1", "sh", "-c", f"cd {VOLUMES}/{self.name}; mv _data lost; mkdir _data")
        self.swarmctl("service", "scale", "-d", f"{self.name}=1")
        self.await_status("is missing on node")

    def await_status(self, text: str) -> None:
        eventually(lambda: self.assertIn(text, self.swarmctl("service", "ps", "--no-trunc", self.name).output))

    def fill_by_container(self, node: str) -> None:
        self.lose_data()
        self.allow(node)
        command = [IMAGE, "sh", "-c", "touch /data/first; exec sleep 1d"]
        helper = self.swarmctl("run", "-d", "--init", "-v", f"{self.name}:/data", *command, node=node).text
        self.await_status(f"on node {node} is being filled")
        self.swarmctl("exec", helper, "touch", "/data/last", node=node)
        self.swarmctl("stop", helper, node=node)
        self.becomes(lambda: self.page("/found").split(), ["first", "last"])

    def test_task_waits_for_a_container_that_fills_its_volume(self) -> None:
        self.fill_by_container("n1")

    def test_task_waits_for_one_on_another_node(self) -> None:
        self.fill_by_container("n2")

    @slow
    def test_task_waits_for_files_that_are_copied_by_hand(self) -> None:
        self.lose_data()
        script = "for i in $(seq 60); do echo $i >>first; sleep 0.2; done; touch last"
        self.on("n1", "sh", "-c", f"cd {VOLUMES}/{self.name}/_data; {script}")
        self.becomes(lambda: self.page("/found").split(), ["first", "last"])
