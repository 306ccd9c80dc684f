"""The shop follows a branch, is deployed while programs die, and is run by two teams. shop.sh fetches its packages."""

import json
import os
import re
import shutil
from functools import partial
from pathlib import Path

from harness import ROOT, LabCase, eventually, slow, wait_for
from harness.forge import Repository
from harness.kills import KillTrial
from harness.load import Diary, visitors
from harness.teams import TeamCase

SOURCE = ROOT / ".build/shop/source"
COMMITS, ROUNDS = int(os.environ.get("COMMITS", "20")), int(os.environ.get("ROUNDS", "20"))
# Requests per second.
RATE = float(os.environ.get("RATE", "50"))
SEED = int(os.environ.get("SEED", "1"))
BUILD_SECONDS = 1200
BASES = {"shop/postgres:15": "postgres", "shop/redis:7": "redis", "shop/nginx:1": "nginx", "shop/base:1": "web"}
# The packages are no part of the repository: its commits are built on images that have them.
OVERRIDE = """
services:
  db: {build: !reset null}
  redis: {build: !reset null}
  nginx: {build: !reset null, deploy: {replicas: 2}}
  web: {build: !override web}
"""


def version(name: str) -> dict[str, str]:
    return {"web/Dockerfile": f"FROM shop/base:1\nCOPY *.py ./\nENV APP_VERSION={name}\n"}


class ShopCase(LabCase):
    managers, budget_seconds, port, is_in_memory = 3, 450, 8080, True

    def setUp(self) -> None:
        """Puts the shop's images into the cluster's registry. They are built once, and kept beside its files."""
        self.diary = Diary()
        swarmctl, saved = partial(self.swarmctl, cwd=SOURCE, seconds=BUILD_SECONDS), SOURCE.parent / "bases.tar"
        if saved.exists():
            swarmctl("load", "-i", saved)
        else:
            swarmctl("image", "import", "debian12.tar", "debian:12")
            for name, context in BASES.items():
                swarmctl(
                    "build", "-q", "--build-context=debs=debs", "--build-context=wheels=wheels", "-t", name, context
                )
            swarmctl("save", "-o", f"{saved}.new", *BASES)
            Path(f"{saved}.new").rename(saved)
        for name in BASES:
            swarmctl("push", "--to-cluster", name)


@slow
class FollowedShop(ShopCase):
    """Every fourth commit does not start or never becomes healthy.

    During every fifth one, and the first broken one, the leader is killed once it has changed the web service.
    It starts again, as systemd would start it, once another manager leads.
    """

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()

    def web(self) -> dict:
        return self.bed.get("/services/shop_web")["Spec"]

    def test_the_last_good_commit_runs_and_no_request_is_lost(self) -> None:
        packages = shutil.ignore_patterns("debs", "wheels", "*.tar")
        repository = Repository(shutil.copytree(SOURCE, self.forge.folder / "shop", ignore=packages))
        commit = repository.commit({"compose.git.yml": OVERRIDE} | version("v0"))
        self.swarmctl("stack", "allow", "shop", "--port", self.port)
        self.swarmctl("git", "follow", "shop", self.forge.url("shop"), "-c", "compose.yml", "-c", "compose.git.yml")
        self.bed.await_source("shop", "deployed", commit=commit)
        load = visitors(self.bed, RATE, f"{self.port}/healthz", self.diary)
        good, kills = "v0", 0
        for number in range(1, COMMITS + 1):
            name = f"v{number}" if number % 4 else ["bad", "sick"][number // 4 % 2]
            self.diary.say(f"commit {number} of {COMMITS}: {name}")
            before, commit = self.web(), repository.commit(version(name))
            self.swarmctl("git", "sync", "shop")
            if number % 5 == 0 or number == 4:
                leader = self.bed.await_leader()
                wait_for("the update begins", lambda before=before: self.web() != before, self.bed.sources)
                self.diary.say(f"kills the leader {leader}")
                self.kill(leader)
                self.bed.await_leader(other_than=leader)
                self.start(leader)
                kills += 1
            good, state = (name, ["deployed"]) if number % 4 else (good, ["failed", "commit-failed"])
            view = self.bed.await_source("shop", *state, commit=commit)
            self.assertEqual(json.loads(self.page())["version"], good, view)
            self.assertFalse(view["Drift"], view)
        requests = load.end_without_loss()
        self.figures = f"{COMMITS} commits, {COMMITS // 4} broken, {kills} leaders killed, {requests} requests, 0 lost"


@slow
class KilledShop(ShopCase):
    """Every fourth deployment is broken. SEED chooses whether the client or the leader is killed, and when."""

    def arguments(self, hook_url: str, release: int, is_broken: bool) -> list[str]:
        app = {"image": "shop/base:1", "environment": {"RELEASE": str(release)}}
        web = app | {"x-pre-deploy": ["sh", "-c", f"curl -fsS {hook_url}$$RELEASE && python migrate.py"]}
        web["environment"] = {"RELEASE": str(release), "CRASH": "1" * is_broken}
        files = [SOURCE / name for name in ("compose.yml", "compose.cluster.yml", "two.yml")]
        files.append(self.write("release.yml", {"services": {"web": web, "worker": app}}))
        return [f"--compose-file={file}" for file in files]

    def test_no_request_is_lost_and_no_stack_is_left_half_way(self) -> None:
        with KillTrial(self.bed, "shop", SEED, self.diary.say) as trial:
            arguments = partial(self.arguments, trial.hook_url)
            self.swarmctl("stack", "deploy", *arguments(0, False), "shop", seconds=BUILD_SECONDS)
            load = visitors(self.bed, RATE, f"{self.port}/healthz", self.diary)
            trial.run(arguments, ROUNDS)
            requests = load.end_without_loss()
        self.figures = f"{ROUNDS} deployments, killed {dict(trial.kills)}, {requests} requests, 0 lost"


@slow
class ContainedShop(ShopCase):
    """A deployer runs the shop with the edition and under all demands."""

    def sql(self, text: str) -> str:
        return self.swarmctl("exec", "shop_db", "psql", "-U", "shop", "-Atc", text).text

    def order(self, item: str, expected: str) -> None:
        eventually(self.page)
        self.execute("curl", "-fsS", "-d", f"item={item}", f"http://{self.bed.address('n1')}:{self.port}/order")
        self.becomes(lambda: self.sql("select item from orders where done order by id").split(), expected.split())
        for key in ("db", "redis", "web.1", "worker", "nginx"):
            ids = eventually(partial(self.swarmctl, "exec", f"shop_{key}", "cat", "/proc/self/uid_map")).text
            self.assertNotEqual(ids.split()[1], "0", key)
        closed = ("curl", "-m", "5", f"http://{self.bed.address('n1')}:{self.port}")
        self.assertEqual(self.on("outside", *closed, must_succeed=False).status, 7)

    def test_orders_survive_a_drain_and_a_restore(self) -> None:
        repository = str(self.folder / "repository")
        self.swarmctl("volume", "repository", "add", repository, RESTIC_PASSWORD="secret")
        demands = ("--userns", "--pids=4096", "--egress=public")
        self.swarmctl("stack", "allow", "shop", "--port", self.port, "--backup", repository, *demands)
        self.bed.enrol("ada", "--deploy", "shop")
        own = {"userns_mode": "auto"}
        app, public = own | {"image": "shop/base:1"}, {"x-egress": "public"}
        port = {"target": 80, "published": self.port, "x-allow": [self.host_address]}
        services = {
            "db": own,
            "redis": own,
            "worker": app,
            "web": app | public,
            "nginx": own | public | {"ports": [port]},
        }
        contained = {"x-swarm-edition": 2027, "services": services, "volumes": {"pgdata": {"x-backup": repository}}}
        files = [SOURCE / "compose.yml", SOURCE / "compose.cluster.yml", self.write("contained.yml", contained)]
        words = ("stack", "deploy", *(f"--compose-file={file}" for file in files), "shop")
        self.execute(*self.command_of("ada", "swarmctl", *words), seconds=BUILD_SECONDS)
        self.order("tea", "tea")
        backup = self.swarmctl("volume", "backup", "shop_pgdata").text.split()[-1]

        node = self.tasks("shop_db")[0]["NodeID"]
        self.swarmctl("node", "drain", node)
        left = partial(self.bed.get, "/tasks", filters={"node": [node]})
        self.becomes(lambda: [task for task in left() if task["Status"]["State"] == "running"], [])
        self.becomes(lambda: [len(self.tasks(f"shop_{key}")) for key in services], [1, 1, 1, 2, 1])
        self.order("milk", "tea milk")

        self.swarmctl("service", "scale", "shop_db=0")
        self.swarmctl("volume", "restore", "--at", backup, "shop_pgdata")
        self.swarmctl("service", "scale", "shop_db=1")
        self.order("honey", "tea honey")


@slow
class ShopsOfTeams(TeamCase):
    budget_seconds, is_in_memory = 450, True

    def test_teams_deploy_the_shop(self) -> None:
        self.swarmctl("import", SOURCE / "debian12.tar", "debian:12", seconds=BUILD_SECONDS)
        for team, port in (("red", 8081), ("blue", 8082)):
            shutil.copytree(SOURCE, self.folder / team, ignore=shutil.ignore_patterns("*.tar"))
            text = (SOURCE / "compose.yml").read_text().replace("shop/", f"{team}/").replace("8080:", f"{port}:")
            if team == "blue":
                # `docker stack deploy` knows neither a name, nor conditions of dependencies, nor additional contexts.
                text = re.sub(r"^name:.*\n|^ *build:.*\n|^ *depends_on:.*\n(      .*\n)*", "", text, flags=re.MULTILINE)
                text = text.replace('restart: "no"', "deploy: {restart_policy: {condition: on-failure}}")
            (self.folder / team / "compose.yml").write_text(text)
            self.swarmctl("stack", "allow", team, "--port", port)
        self.red("stack", "deploy", "-c", self.folder / "red/compose.yml", "red", seconds=BUILD_SECONDS)
        contexts = [
            word for name in ("debs", "wheels") for word in ("--build-context", f"{name}={self.folder}/blue/{name}")
        ]
        for image in ("postgres:15", "redis:7", "nginx:1", "web:1"):
            folder = self.folder / "blue" / image.partition(":")[0]
            self.blue("buildx", "build", "-t", f"blue/{image}", *contexts, folder, seconds=BUILD_SECONDS)
        self.blue("stack", "deploy", "--detach=true", "-c", self.folder / "blue/compose.yml", "blue")
        for port, orders in ((8081, 1), (8082, 2)):
            eventually(partial(self.fetch, port))
            for _ in range(orders):
                self.fetch(port, "order", "-d", "item=tea")
        self.becomes(lambda: [json.loads(self.fetch(port))["done"] for port in (8081, 8082)], [1, 2])
        self.assertEqual(self.nodes_of("red"), {"n2"})
        self.assertEqual(self.nodes_of("blue"), {"n2"})
