"""The guides of the manual, typed in from their pages. The tutorial needs machines: see Tests/machines/ssh."""

import shutil
import unittest

from guides import PUBLIC_IMAGES, GuideCase
from postgres import POSTGRES, build_postgres

from harness import basic, slow
from harness.guides import Command, follow, read_page


@basic
class Guides(GuideCase):
    budget_seconds = 120

    def test_readme(self) -> None:
        self.follow("README.md", ("nginx", "shop-web:1"))

    def test_deploy(self) -> None:
        self.follow("docs/apps/deploy.md", *PUBLIC_IMAGES)

    def test_updates(self) -> None:
        rollbacks = ("Automatic rollbacks", "Roll back", "Undo a whole deployment when it fails")
        self.follow("docs/apps/updates.md", sections=("Release a new version", *rollbacks))

    def test_folders(self) -> None:
        sections = ("Bind mounts", "Turn a folder into a volume", 'Fix "permission denied"')
        self.follow("docs/data/volumes.md", *PUBLIC_IMAGES, sections=sections)

    def test_jobs(self) -> None:
        self.follow("docs/apps/jobs.md")


@slow
class LongGuides(GuideCase):
    budget_seconds = 400

    def test_readiness(self) -> None:
        self.follow("docs/apps/health-checks.md")

    def test_autoscaling(self) -> None:
        self.follow("docs/apps/scaling.md", *PUBLIC_IMAGES, sections=("Autoscaling",))

    def test_ci(self) -> None:
        self.write("Dockerfile", "FROM shop-web:1\n")
        # The pipeline has to replace the image of an earlier run.
        self.swarmctl("tag", "shop-web:2", "shop/web")
        self.swarmctl("push", "--to-cluster", "shop/web")
        self.follow("docs/apps/git.md", sections=("Create a user for the pipeline", "Add a deployment script"))

    def test_secrets(self) -> None:
        self.addCleanup(self.swarmctl, "stack", "env", "rm", "--all", "shop", must_succeed=False)
        self.follow("docs/apps/secrets.md", *PUBLIC_IMAGES)

    def test_login(self) -> None:
        name = ("-subj", "/CN=shop.example.com", "-addext", "subjectAltName=DNS:shop.example.com")
        files = ("-keyout", "key.pem", "-out", "cert.pem")
        self.execute("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", *name, *files)
        self.follow("docs/apps/proxy.md", *PUBLIC_IMAGES, sections=("Basic auth",))

    @unittest.skipUnless(POSTGRES.exists() and shutil.which("restic"), "needs PostgreSQL and restic: make bench-deps")
    def test_database(self) -> None:
        build_postgres(self)
        self.addCleanup(self.swarmctl, "stack", "rm", "shop")
        # Tests/peers/databases/test_recipes.py runs the other sections.
        sections = (
            "Deploy it",
            "Connect to it",
            "Check the copy and the backups",
            "Restore a backup",
            "Move it for maintenance",
        )
        steps = read_page("docs/data/databases.md", [("/mnt/backup", str(self.folder / "backup"))], sections)
        follow(steps, self.folder, self.variables())


@slow
@unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
class KitGuide(GuideCase):
    workers, budget_seconds = 3, 300

    def test_recovery_kit(self) -> None:
        machines = {"spare": "n2", "staging": "n3", "new": "n4"}
        for node in machines.values():
            self.swarmctl("leave", node=node)
            self.swarmctl("node", "rm", "--force", node)
        self.swarmctl("init", "--advertise-addr", self.bed.address("n3"), node="n3")
        hosts = [(f"ssh://root@{name}", self.bed.socket(node)) for name, node in machines.items()]
        names = [("/mnt/backup", str(self.folder / "backup")), *hosts]
        steps = read_page("docs/data/backups.md", names, ["Try it"]) + read_page("docs/data/restore.md", names)
        loss = next(i for i, step in enumerate(steps) if isinstance(step, Command) and "--dry-run" in step.text)
        follow(steps[:loss], self.folder, self.variables())
        self.kill("n1")
        follow(steps[loss:], self.folder, self.variables())


@slow
class NodeGuides(GuideCase):
    managers, workers, budget_seconds = 3, 0, 120

    def test_replace_a_node(self) -> None:
        self.swarmctl("node", "drain", "n1", "n3")
        options = ("--name", "shop_db", "--label", "swarm.sticky=true", "--mount", "src=shop_data,dst=/data")
        self.swarmctl("service", "create", *options, "shop-web:1")
        self.swarmctl("exec", "shop_db.1", "sh", "-c", "echo teapot >/data/orders")
        self.swarmctl("node", "activate", "n1", "n3")
        self.follow("docs/cluster/nodes.md", ("ssh://root@n2", self.bed.socket("n2")), sections=["Replace a node"])
        read = ("exec", "shop_db.1", "cat", "/data/orders")
        self.becomes(lambda: self.swarmctl(*read, must_succeed=False).text, "teapot")
