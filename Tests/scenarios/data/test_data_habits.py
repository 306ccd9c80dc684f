"""How people reset, restore and replace their databases and caches."""

from habits import DATA, DATABASE, HabitCase, with_docker
from harness import IMAGE


class DataHabits(HabitCase):
    managers, workers, budget_seconds, at_once = 1, 0, 100, 6

    def test_database_is_reset_with_its_stack(self) -> None:
        self.begin(image=DATABASE)
        self.down()
        self.remove_volume(self.data)
        self.up(web=self.service("v2", DATABASE))
        self.shows("v2: v2")

    @with_docker
    def test_database_is_reset_while_scaled_to_zero(self) -> None:
        self.begin(image=DATABASE)
        self.stop()
        self.remove_volume(self.data)
        self.resume("v2")
        self.shows("v2: v2")

    @with_docker
    def test_database_is_emptied_by_a_container(self) -> None:
        self.begin(image=DATABASE)
        self.stop()
        self.by_hand("rm /data/*", f"{self.data}:/data")
        self.resume("v2")
        self.shows("v2: v2")

    @with_docker
    def test_database_is_restored_from_an_archive(self) -> None:
        self.begin(image=DATABASE)
        container = self.container(self.web)
        options = ["--rm", f"--volumes-from={container}", f"--volume={self.folder}:/here"]
        self.type("run", *options, IMAGE, "tar", "-cf", "/here/night.tar", "-C", DATA[DATABASE], ".")
        self.type("exec", container, "sh", "-c", "touch $DATA/mistake")
        self.stop()
        self.remove_volume(self.data)
        self.by_hand("tar -xf /here/night.tar -C /data", f"{self.data}:/data")
        self.resume("v2")
        self.shows("v2: v1 v2")

    def test_database_is_upgraded_in_a_copy_and_goes_back(self) -> None:
        self.begin(image=DATABASE)
        self.stop()
        self.by_hand("cp -a /old/. /new", f"{self.data}:/old", f"{self.data}-17:/new")
        self.up(volume={"name": f"{self.data}-17"}, web=self.service("v2", DATABASE, deploy={"replicas": 1}))
        self.shows("v2: v1 v2")
        self.settle(self.web)
        self.up(web=self.service("v1", DATABASE))
        self.shows("v1: v1")

    def test_folder_is_replaced_by_last_nights_copy(self) -> None:
        self.begin(image=DATABASE)
        folder = self.mountpoint()
        self.on("n1", "cp", "-a", folder, self.folder / "night")
        self.type("exec", self.container(self.web), "sh", "-c", "touch $DATA/mistake")
        self.stop()
        self.on("n1", "sh", "-ec", f"mv {folder} {folder}.bad; cp -a {self.folder}/night {folder}")
        self.resume("v2")
        self.shows("v2: v1 v2")

    def test_data_moves_from_a_volume_to_a_bind(self) -> None:
        self.begin(image=DATABASE)
        self.by_hand("cp -a /old /here/data; touch /here/data/bound", f"{self.data}:/old")
        self.up(web=self.service("v2", DATABASE, volumes=[f"{self.folder}/data:{DATA[DATABASE]}"]))
        self.shows("v2: bound v1 v2")

    @with_docker
    def test_staging_gets_a_copy_of_production(self) -> None:
        self.begin(image=DATABASE)
        staging = f"{self.name}-staging"
        self.by_hand("cp -a /from/. /to", f"{self.data}:/from:ro", f"{staging}_data:/to")
        self.up(stack=staging, web=self.service("v2", DATABASE, port=self.other_port))
        self.shows("v2: v1 v2", self.other_port)
        self.assertEqual(self.by_hand("ls /data", f"{self.data}:/data:ro"), "v1")

    def test_each_release_has_its_own_cache(self) -> None:
        self.begin({"name": f"{self.data}-v1"})
        self.up(volume={"name": f"{self.data}-v2"}, web=self.service("v2"))
        self.shows("v2: v2")
        self.type("service", "rollback", self.web)
        self.shows("v1: v1")

    @with_docker
    def test_cache_is_swapped_for_a_new_volume(self) -> None:
        self.begin()
        self.update("--env-add=V=v2", f"--mount-add=src={self.data}-new,dst=/data")
        self.shows("v2: v2")
        self.assertEqual(self.by_hand("ls /old", f"{self.data}:/old"), "v1")

    def test_cache_moves_into_memory(self) -> None:
        self.begin()
        self.up(web=self.service("v2", volumes=[{"type": "tmpfs", "target": "/data"}]))
        self.shows("v2: v2")

    @with_docker
    def test_cache_is_emptied_on_the_machine(self) -> None:
        self.begin()
        self.on("n1", "find", self.mountpoint(), "-mindepth", "1", "-delete")
        self.update("--env-add=V=v2")
        self.shows("v2: v2")

    @with_docker
    def test_cache_volume_is_removed_and_created_again(self) -> None:
        self.begin()
        self.stop()
        self.remove_volume(self.data)
        self.type("volume", "create", self.data)
        self.resume("v2")
        self.shows("v2: v2")
