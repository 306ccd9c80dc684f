"""A stack follows a git repository on three managers, through broken commits, a faulty server and a killed leader."""

import contextlib
import json
from functools import partial
from pathlib import Path

from harness import LabCase, eventually, slow, wait_for
from harness.forge import HTTP_PORT, TOKEN, WEBHOOK_PORT, Repository
from harness.load import Diary, visitors

OPTIONS = [f"--notify=http://{LabCase.host_address}:{HTTP_PORT}/notices", "--previews=feature/*", "--preview-limit=1"]
PORT = 8080
DOCKERFILE = 'FROM box:1\nCOPY start.sh /\nEXPOSE 8080\nCMD ["sh", "/start.sh"]\n'
COMPOSE = f"""
services:
  web:
    build: .
    ports: ["{PORT}:8080"]
    x-http: shop.test
    environment: [GREETING=$NEVER_SET]
    deploy: {{update_config: {{order: start-first, monitor: 1s}}}}
"""
SLEEPER = """
services:
  idle:
    image: {image}
    init: true
    command: sleep 9999
    deploy: {{update_config: {{monitor: 1s}}}}
"""
BROKEN = {"start.sh": "echo the database is on fire; exit 3\n"}


def serving(text: str) -> dict[str, str]:
    return {"start.sh": f"echo {text} >/www/index.html; trap 'exit 0' TERM; httpd -fp 8080 -h /www & wait\n"}


def children() -> list[int]:
    """The pids of the programs that deploy commits."""
    pids = []
    for entry in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (entry / "cmdline").read_bytes().split(b"\0")[1:2] == [b"deploy-commit"]:
                pids.append(int(entry.name))
    return pids


def files_of_a_child(*names: str) -> list[str]:
    """Reads files of /proc, and passes over a child that ends meanwhile."""
    for child in children():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            return [Path(f"/proc/{child}", name).read_text() for name in names]
    return []


@slow
class FollowedStacks(LabCase):
    managers, budget_seconds, port = 3, 200, PORT
    is_story = is_in_memory = True

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()
        cls.shop = Repository(cls.forge.folder / "shop")

    def volumes(self) -> str:
        return self.swarmctl("volume", "ls", "--cluster").output

    def follower(self) -> str:
        return min(set(self.nodes) - {self.bed.await_leader()})

    def test_first_commit(self) -> None:
        self.swarmctl("git", "follow", "slow", self.forge.url("shop", "slow"))
        self.swarmctl("stack", "allow", "shop", "--port", PORT, "--http-host", "shop.test")
        commit = self.shop.commit({"compose.yml": COMPOSE, "Dockerfile": DOCKERFILE} | serving("one"))
        url = self.forge.url("shop", "private")
        self.swarmctl("git", "follow", "shop", url, *OPTIONS)
        self.bed.await_source("shop", "unreachable", "access-refused")
        self.swarmctl("git", "follow", "shop", url, "--token-stdin", *OPTIONS, input=TOKEN + "\n")
        first, status, variables = wait_for(
            "a child runs", lambda: files_of_a_child("root/proc/1/cmdline", "status", "environ")
        )
        self.assertIn("deploy-commit", first)
        for line in ("Uid:\t606", "CapEff:\t0000000000000000", "NoNewPrivs:\t1"):
            self.assertIn(line, status)
        self.assertNotIn("SWARM_CLOCK", variables)
        self.bed.await_source("shop", "deployed", commit=commit)
        self.becomes(self.page, "one")
        listed = self.swarmctl("git", "ls").output
        for text in (commit[:7], "Ann", "deployed"):
            self.assertIn(text, listed)
        logs = list(Path(self.lab.folder).glob("n*/swarmd.log"))
        warning = f"warning stack shop: commit {commit}: .*NEVER_SET"
        eventually(lambda: self.assertRegex("".join(log.read_text() for log in logs), warning))
        shown = self.swarmctl("git", "inspect", "shop").output
        self.assertNotIn("Basic", shown)
        self.assertNotIn(TOKEN, shown)

    def test_refusals(self) -> None:
        for expected, *arguments in [
            ("not the URL of a repository", "follow", "x", self.forge.folder / "shop"),
            ("has credentials", "follow", "x", self.forge.url("shop").replace("//", "//ann:pw@")),
            ("not the name of a branch", "follow", "x", self.forge.url("shop"), "--branch", "a:b"),
            ("invalid stack name", "follow", "*", self.forge.url("shop")),
            ("not deployed from git", "pause", "x"),
        ]:
            self.fails_with(expected, self.swarmctl, "git", *arguments)

    def test_failed_commit(self) -> None:
        bad = self.shop.commit(BROKEN)
        self.swarmctl("git", "sync", "shop")
        view = self.bed.await_source("shop", "failed", "commit-failed", bad)
        self.assertIn("the database is on fire", view["Why"])
        self.assertEqual(self.page(), "one")
        self.assertEqual(view["Drift"], [])
        wait_for("the notice", lambda: any(notice.get("commit") == bad for notice in self.forge.notices))
        # A force push replaces the bad commit.
        commit = self.shop.commit(serving("two"), "--amend")
        self.swarmctl("git", "sync", "shop")
        self.bed.await_source("shop", "deployed", commit=commit)
        self.becomes(self.page, "two")

    def test_webhook(self) -> None:
        node = self.follower()
        self.kill(node)
        self.start(node, "--webhook-address", f"0.0.0.0:{WEBHOOK_PORT}")
        self.bed.wait_for_nodes()
        path = self.swarmctl("git", "inspect", "--format", "{{.Webhook}}", "shop").text
        self.swarmctl("git", "follow", "shop", self.forge.url("shop", "private"), "--interval", "24h", *OPTIONS)

        def call(path: str, body: bytes | None = b"no JSON", **headers: str) -> int:
            return self.bed.request(node, WEBHOOK_PORT, path, body, **headers).status

        self.becomes(lambda: call(path, body=None), 405)
        self.assertEqual([call(path + "0"), call(path.replace("shop", "slow")), call("/services")], [404] * 3)
        commit = self.shop.commit(serving("three"))
        # GitHub's largest body, which no socket's buffer holds.
        self.becomes(lambda: call(path, bytes(25_000_000), Connection="close"), 202)
        self.bed.await_source("shop", "deployed", commit=commit)

    def test_changes_by_hand(self) -> None:
        self.swarmctl("service", "update", "--detach", "--label-add", "by=hand", "shop_web")
        self.assertEqual(self.bed.await_source("shop", "drifted")["Drift"], ["shop_web"])
        earlier = json.loads(self.swarmctl("git", "inspect", "shop").output)[0]["History"][1]
        self.swarmctl("stack", "rollback", "--to", earlier["Revision"], "shop")
        self.bed.await_source("shop", "paused", "rolled-back")
        commit = self.shop.commit(serving("four"))
        self.fails_with("git resume", self.swarmctl, "git", "sync", "shop")
        self.becomes(self.page, "two")
        self.swarmctl("git", "resume", "shop")
        self.bed.await_source("shop", "deployed", commit=commit)
        self.becomes(self.page, "four")

    def test_killed_leader(self) -> None:
        self.becomes(lambda: {self.page(node=node) for node in self.nodes}, {"four"})
        load = visitors(self.bed, 50, f"{PORT}/index.html", Diary())
        spec = partial(self.swarmctl, "service", "inspect", "--format", "{{.Spec}}", "shop_web")
        leader, version = self.bed.await_leader(), spec().text
        # The task fails only after the kill.
        gate = f"until wget -qO- http://{self.forge.address}:{HTTP_PORT}/gate; do sleep 0.2; done; "
        bad = self.shop.commit({"start.sh": gate + BROKEN["start.sh"]})
        self.swarmctl("git", "sync", "shop")
        wait_for("the update", lambda: spec().text != version)
        earlier = children()
        self.kill(leader)
        self.forge.is_gate_open = True
        wait_for("the child ends with its daemon", lambda: not set(earlier) & set(children()))
        # The node returns before it is down and loses its task.
        self.bed.await_leader(other_than=leader)
        self.start(leader)
        self.bed.wait_for_nodes()
        view = self.bed.await_source("shop", "failed", "commit-failed", bad)
        # The next leader has ended the submitted deployment, so the commit was not run again.
        self.assertTrue(earlier, view)
        self.assertEqual(view["Attempt"]["Runs"], 1, view)
        self.assertEqual(view["Drift"], [], view)
        self.assertEqual(self.page(), "four", view)
        load.end_without_loss()
        self.shop.git("reset", "-q", "--hard", "HEAD~")
        self.swarmctl("git", "sync", "shop")
        self.bed.await_source("shop", "deployed")

    def test_previews(self) -> None:
        self.shop.git("checkout", "-q", "-b", "feature/$(Login)")
        with_data = COMPOSE + "    volumes: [data:/data]\nvolumes: {data: {}}\n"
        commit = self.shop.commit(serving("login") | {"compose.yml": with_data})
        self.shop.git("branch", "feature/more")
        self.shop.git("checkout", "-q", "main")
        self.swarmctl("git", "sync", "shop")
        self.bed.await_source("shop--feature-login", "deployed", commit=commit)
        visit = partial(self.bed.request, "n1", 80, "/index.html", Host="feature-login.shop.test")
        self.becomes(lambda: ((answer := visit()).status, answer.body), (200, "login\n"))
        wait_for("the preview has a volume", lambda: "shop--feature-login_data" in self.volumes())
        eventually(
            lambda: self.assertIn("no preview of feature/more: the limit of 1", self.swarmctl("git", "ls").output)
        )
        self.fails_with("ends with its branch", self.swarmctl, "git", "unfollow", "shop--feature-login")
        self.shop.git("branch", "-D", "feature/$(Login)", "feature/more")
        self.swarmctl("git", "sync", "shop")
        wait_for("the preview ends", lambda: (views := self.bed.sources()) and "shop--feature-login" not in views)
        wait_for(
            "its objects are gone",
            lambda: "shop--" not in self.swarmctl("service", "ls").output + self.swarmctl("network", "ls").output,
        )
        self.assertEqual(self.page(), "four")
        wait_for("its volume ends", lambda: "shop--" not in self.volumes(), self.volumes)

    def test_server_faults(self) -> None:
        self.bed.await_source("slow", "unreachable", "server-slow")
        self.swarmctl("git", "unfollow", "slow")
        for cause, fault, repair in [
            ("server-unreachable", self.forge.stop_web, self.forge.start_web),
            (
                "branch-missing",
                lambda: self.shop.git("branch", "-m", "gone"),
                lambda: self.shop.git("branch", "-m", "main"),
            ),
        ]:
            for step, state in [(fault, ("unreachable", cause)), (repair, ("deployed",))]:
                step()
                self.swarmctl("git", "sync", "shop")
                self.bed.await_source("shop", *state)
                self.assertEqual(self.page(), "four")
        self.shop.git("update-index", "--add", "--cacheinfo", f"160000,{'1' * 40},library")
        self.shop.git("commit", "-q", "-m", "Add a submodule")
        self.swarmctl("git", "sync", "shop")
        self.assertIn("submodule", self.bed.await_source("shop", "failed", "commit-failed")["Why"])
        self.assertEqual(self.page(), "four")

    def test_ssh_and_builder(self) -> None:
        """The labelled manager polls by SSH, and waits for an image."""
        builder = self.follower()
        self.swarmctl("node", "update", "--label-add", "swarm.git.builder=true", builder)
        image = f"{self.forge.address}:{HTTP_PORT}/late"
        self.swarmctl("stack", "allow", "idle", "--image", image)
        commit = Repository(self.forge.folder / "idle").commit({"compose.yml": SLEEPER.format(image=image + ":1")})
        self.forge.start_sshd("first")
        self.swarmctl("git", "follow", "idle", self.forge.ssh_url("idle"))
        self.bed.await_source("idle", "unreachable", "access-refused")
        (self.forge.folder / "authorized").write_text(self.swarmctl("git", "key", "idle").output)
        self.swarmctl("git", "sync", "idle")
        self.bed.await_source("idle", "waiting", "image-missing", commit)
        self.forge.push_image(self.image_archive.read_bytes(), "1")
        self.swarmctl("git", "sync", "idle")
        self.assertEqual(self.bed.await_source("idle", "deployed", commit=commit)["Deployed"]["By"], builder)
        self.assertNotIn("PRIVATE", self.swarmctl("git", "inspect", "idle").output)
        self.forge.stop_sshd()
        (self.forge.folder / "known").write_text(self.forge.start_sshd("second"))
        self.swarmctl("git", "sync", "idle")
        self.bed.await_source("idle", "unreachable", "server-untrusted")
        self.swarmctl("git", "follow", "idle", self.forge.ssh_url("idle"), "--known-hosts", self.forge.folder / "known")
        self.bed.await_source("idle", "deployed")
