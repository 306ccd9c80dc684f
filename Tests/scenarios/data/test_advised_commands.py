"""The commands that messages advise, typed as they are printed, leave PostgreSQL its rows and let it write more."""

import re
import shlex
import shutil
import unittest
from pathlib import Path
from typing import Any

from postgres import POSTGRES, build_postgres

from harness import IMAGE, LabCase, eventually, slow

DATA = "/var/lib/postgresql/data"
QUICK = {"update_config": {"monitor": "1s"}}
# Its data is in the image's anonymous volume, which is the easiest to lose.
DATABASE = {"image": "postgres:15", "environment": {"POSTGRES_PASSWORD_FILE": "/www/index.html"}, "deploy": QUICK}
NAMED = DATABASE | {"volumes": [f"data:{DATA}"]}
WEB = {"image": IMAGE, "command": "sleep 1d", "stop_signal": "KILL", "deploy": QUICK}


@slow
@unittest.skipUnless(POSTGRES.exists() and shutil.which("restic"), "needs PostgreSQL and restic: make test-deps")
class AdvisedCommands(LabCase):
    budget_seconds = 400

    def setUp(self) -> None:
        if "postgres" not in self.swarmctl("image", "ls").text:
            build_postgres(self)
        self.db, self.rows = f"{self.name}_db", 0
        self.addCleanup(self.swarmctl, "stack", "rm", self.name)

    def sql(self, text: str) -> str:
        (task,) = self.tasks(self.db) or self.fail("the database does not run")
        return self.swarmctl("exec", task["ID"], "psql", "-U", "postgres", "-Atc", text).text

    def begin(self, db: dict[str, Any], **keys: Any) -> None:
        self.file = {"services": {"db": db}, "volumes": {"data": None}} | keys
        self.deploy(self.file)
        eventually(lambda: self.sql("create table orders (n int)"))
        self.works()

    def works(self) -> None:
        self.becomes(lambda: self.sql("select count(*) from orders"), str(self.rows))
        self.sql("insert into orders values (1)")
        self.rows += 1

    def said(self, *words: object) -> str:
        return self.swarmctl(*words, must_succeed=False).output

    def changed(self, *words: str, **services: dict[str, Any]) -> str:
        file = self.file | {"services": self.file["services"] | services}
        return self.deploy(file, *words, must_succeed=False).output

    def follow(self, text: str, start: str) -> None:
        """Runs the advised command whose arguments begin with this pattern."""
        commands = re.findall(rf"swarmctl ({start}[^`\n]*)", text)
        self.assertTrue(commands, text)
        self.swarmctl(*shlex.split(commands[0]))

    def test_restarts(self) -> None:
        self.begin(DATABASE | {"deploy": QUICK | {"restart_policy": {"condition": "none"}}})
        self.follow(self.said("restart", self.db), "service update --force")
        self.works()
        self.swarmctl("kill", f"{self.db}.1")
        eventually(lambda: self.follow(self.said("status"), "service update --force"))
        self.works()

    def test_updates_of_settings(self) -> None:
        """Their messages need a kill for memory, or a service of an earlier release."""
        self.begin(DATABASE)
        for option in ("--limit-memory=300M", "--userns=auto", "--container-label-add=swarm.domainname=shop.test"):
            self.swarmctl("service", "update", option, self.db)
            self.works()

    def test_ways_back(self) -> None:
        self.begin(DATABASE)
        pausing = {"update_config": {"monitor": "5s", "failure_action": "pause"}}
        broken = DATABASE | {"command": "postgres --no-such-option", "deploy": pausing}
        self.follow(self.changed(db=broken), "stack rollback")
        self.works()
        self.changed(db=broken)
        eventually(lambda: self.follow(self.said("status"), "service rollback"))
        self.works()

    def test_changed_network(self) -> None:
        self.begin(DATABASE)
        self.file["networks"] = {"default": {"internal": True}}
        self.assertIn("give it another name", self.changed())
        self.file["networks"]["default"]["name"] = f"{self.name}_inner"
        self.deploy(self.file)
        self.assertTrue(self.bed.get(f"/networks/{self.name}_inner")["Internal"])
        self.works()

    def test_renamed_volume_and_service(self) -> None:
        self.begin(NAMED)
        self.file["volumes"] = {"rows": None}
        db = DATABASE | {"volumes": [f"rows:{DATA}"]}
        self.follow(self.changed("--detach", db=db), r"volume use \S+ \S+_data")
        self.becomes(lambda: [f"{self.name}_rows" in str(task["Spec"]) for task in self.tasks(self.db)], [True])
        self.works()
        self.file["services"], self.db = {"new": db}, f"{self.name}_new"
        self.follow(self.changed(), "service rm")
        self.deploy(self.file)
        self.works()

    def test_second_server_is_not_invited_to_share(self) -> None:
        self.begin(NAMED)
        self.deploy(self.file | {"services": {"new": NAMED}}, client="docker")
        self.db = f"{self.name}_new"
        self.becomes(lambda: "two writers" in self.said("service", "ps", "--no-trunc", self.db), True)
        text = self.said("service", "ps", "--no-trunc", self.db)
        self.assertNotIn("shared-volumes", text)
        self.follow(text, "service rm")
        self.works()

    def test_changed_mode(self) -> None:
        self.begin(NAMED)
        self.file["services"]["db"] = NAMED | {"deploy": QUICK | {"mode": "global"}}
        self.follow(self.changed(), "service rm")
        self.deploy(self.file)
        self.works()

    def test_restore_of_a_volume_in_use(self) -> None:
        repository, volume = self.folder / "backups", f"{self.name}_data"
        self.swarmctl("volume", "repository", "add", "--password-file", self.write("key", "a long word"), repository)
        self.begin(NAMED, volumes={"data": {"x-backup": str(repository)}})
        self.swarmctl("volume", "backup", volume)
        refusal = self.said("volume", "restore", volume)
        self.follow(refusal, r"service scale \S+=0")
        restored = eventually(lambda: self.swarmctl("volume", "restore", volume)).output
        self.follow(refusal, r"service scale \S+=1")
        self.follow(restored, "volume rm")
        self.works()

    def test_volume_that_becomes_a_mount(self) -> None:
        self.begin(NAMED)
        options = {"type": "none", "o": "bind", "device": str(self.folder / "disk")}
        self.file["volumes"] = {"data": {"driver_opts": options}}
        text = self.changed()
        self.follow(text, "service rm")
        self.becomes(lambda: self.db in self.said("ps"), False)
        self.on("n1", "sh", "-c", re.findall(r"mkdir -p .*", text)[0])
        self.follow(text, "volume rm")
        self.deploy(self.file)
        self.works()

    def test_damaged_record_of_a_volume(self) -> None:
        self.begin(NAMED)
        record = Path(self.bed.get(f"/volumes/{self.name}_data")["Mountpoint"]).with_name("volume.json")
        self.on("n1", "truncate", "--size=5", record)
        self.assertRegex(self.said("volume", "ls"), f"{record} is damaged.*delete that file")
        self.on("n1", "rm", record)
        self.swarmctl("service", "update", "--force", self.db)
        self.works()

    def test_drain_of_the_only_node_advises_no_other_order(self) -> None:
        (self.folder / "share").mkdir()
        options = {"type": "none", "o": "bind", "device": str(self.folder / "share")}
        self.begin(NAMED, services={"db": NAMED, "web": WEB}, volumes={"data": {"driver_opts": options}})
        text = self.said("node", "update", "--availability=drain", "n1")
        self.becomes(lambda: self.tasks(self.db), [])
        self.swarmctl("node", "activate", "n1")
        self.assertIn(f"service {self.db} stops: no other node takes tasks", text)
        self.assertNotIn("start-first", text)
        self.works()

    def test_kit_and_shipped_files(self) -> None:
        self.write("db.conf", "")
        self.begin(DATABASE | {"volumes": [f"./data:{DATA}", "./db.conf:/etc/db.conf:ro"]})
        text = self.said("kit", "check")
        self.deploy(self.file, "--ship-files")
        self.works()
        self.follow(text.replace("REPOSITORY", str(self.folder / "backups")), "kit create")
        self.swarmctl("kit", "backup")
        self.assertNotIn("these binds", self.swarmctl("kit", "check").output)
        self.works()

    def test_making_room_while_the_database_is_stopped(self) -> None:
        """Only a full disk prints these commands."""
        self.begin(DATABASE)
        self.swarmctl("service", "scale", f"{self.db}=0")
        self.swarmctl("system", "prune", input="y\n")
        self.swarmctl("image", "prune", "--all", input="y\n")
        self.swarmctl("service", "scale", f"{self.db}=1")
        self.works()
