"""The guides to networks, placement, data, routes, users and git, typed in from their pages."""

import shlex
import shutil
import unittest

from guides import PUBLIC_IMAGES, GuideCase
from pushes import SSH

from harness import slow
from harness.forge import IDENTITY, Repository
from harness.guides import Command, follow, read_page

RUNNING_NODES = ("--filter", "desired-state=running", "--format", "{{.Node}}")


@slow
class ServiceGuides(GuideCase):
    budget_seconds = 200

    def test_canary(self) -> None:
        self.follow("docs/apps/updates.md", sections=("Canary releases",))

    def test_placement(self) -> None:
        self.follow("docs/apps/scaling.md", *PUBLIC_IMAGES, sections=("Choose nodes with constraints", "Rebalancing"))

    def test_networks(self) -> None:
        sections = ("# Networks", "Overlay networks", "The client's address")
        self.follow("docs/apps/networks.md", *PUBLIC_IMAGES, sections=sections)

    def test_http(self) -> None:
        sections = ("Routes", "Maintenance page", "Access log", "The client's address")
        # The proxy takes a moment to turn its log on, which a reader's typing outlasts.
        visit = "visit / -o /dev/null"
        visits = f"until {visit} && swarmctl http logs shop.test | grep GET; do sleep 0.2; done"
        self.follow("docs/apps/proxy.md", *PUBLIC_IMAGES, (visit, visits), sections=sections)


@slow
class VolumesGuide(GuideCase):
    def test_volumes(self) -> None:
        # The page's volume begins on n1.
        self.swarmctl("node", "drain", "n2")
        sections = ("# Volumes and bind mounts", "Move a volume to another node", "Rename a volume")
        steps = read_page("docs/data/volumes.md", PUBLIC_IMAGES, sections)
        move = next(i for i, step in enumerate(steps) if isinstance(step, Command) and "volume move" in step.text)
        steps.insert(move, Command("swarmctl node activate n2"))
        follow(steps, self.folder, self.variables())
        read = ("run", "--rm", "-v", "shop_orders:/data:ro", "shop-web:1", "cat", "/data/orders")
        self.assertEqual(self.swarmctl(*read, node="n2").text, "one teapot")


@slow
class StandbyGuide(GuideCase):
    workers = 2

    def test_standby(self) -> None:
        self.follow("docs/data/failover.md", *PUBLIC_IMAGES, ("ssh://root@$node", self.bed.socket("$node")))
        # The page ends with restarting the node, which then gets the next copy.
        (stopped,) = {"n2", "n3"} - {self.swarmctl("service", "ps", *RUNNING_NODES, "shop_web").text}
        self.kill(stopped)
        self.start(stopped)
        self.becomes(lambda: f"standby on {stopped}, as of" in self.swarmctl("volume", "ls", "--cluster").text, True)


@slow
@unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
class BackupsGuide(GuideCase):
    workers = 0

    def test_backups(self) -> None:
        sections = (
            "Give a volume its own schedule",
            "Check a repository for damage",
            "Read a backup without a cluster",
        )
        repository = ("/mnt/archive", str(self.folder / "backup"))
        self.follow("docs/data/backups.md", *PUBLIC_IMAGES, repository, sections=sections)


@slow
class UsersGuide(GuideCase):
    def test_users(self) -> None:
        # Ada's machine has no SWARM_HOST, which would override her context.
        self.follow("docs/cluster/users.md", ("swarmctl --context", "env -u SWARM_HOST swarmctl --context"))


@slow
class GitGuide(GuideCase):
    budget_seconds = 150

    def variables(self) -> dict[str, str]:
        return super().variables() | IDENTITY

    def test_git(self) -> None:
        forge, home, repository = self.start_forge(), self.bed.work, Repository(self.folder)
        repository.commit({"Dockerfile": "FROM shop-web:1\n"})
        repository.git("init", "--bare", forge.folder / "shop.git")
        repository.git("push", "--set-upstream", forge.folder / "shop.git", "main")

        self.execute("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", home / "ann")
        fingerprint = self.execute("ssh-keygen", "-l", "-f", home / "ann.pub").text.split()[1]
        enter = shlex.join([self.lab.swarmctl, "lab", "exec", "--dir", self.lab.folder, "n1", "--"])
        (cache := home / "cache").mkdir()
        script = SSH.format(enter=enter, cache=cache, swarmctl=self.lab.swarmctl, fingerprint=fingerprint)
        repository.git("config", "core.sshCommand", f"sh {self.write('.git/ssh', script)}")
        repository.git("config", "ssh.variant", "simple")

        sections = ("Follow a branch", "Held commits", "Deploy with git push")
        self.follow("docs/apps/git.md", ("https://git.example/shop.git", forge.url("shop.git")), sections=sections)
        environment = self.bed.get("/services/shop_web")["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"]
        self.assertIn("MAIL_HOST=mail.example", environment)
