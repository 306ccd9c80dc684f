"""An administrator sets a cluster up with the dashboard's forms. The clicks are in `dashboard/setup.js`."""

import base64
import json
import shlex
import shutil
import unittest
from pathlib import Path

from dashboard import ENABLED, ENABLED_BROWSER, PASSWORD, PICTURES, SCRIPTS, add_login

from harness import IMAGE, slow
from harness.distribution import RegistryServer
from harness.forge import Repository
from harness.hosts import HostCase
from harness.receiver import Receivers
from harness.storages import Storages

PORT, SFTP_PORT = 4480, 4422
COMPOSE = f"""
services:
  web:
    image: {IMAGE}
    command: sh -c 'echo teapot >/data/orders; exec httpd -f -h /www'
    stop_signal: KILL
    ports: ["{PORT}:80"]
    volumes: ["data:/data"]
    x-http: {{host: shop.test, port: 80}}
volumes:
  data:
"""


@slow
@unittest.skipUnless(shutil.which("chromium"), "there is no chromium: make client-deps")
@unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
class FormsInTheDashboard(HostCase):
    workers, budget_seconds, is_story = 1, 300, True

    def browse(self, story: str, **given: object) -> str:
        """Logs in as the given `user`, or else comes by a link. Downloads go to a folder with the story's name."""
        PICTURES.mkdir(parents=True, exist_ok=True)
        link = ENABLED
        if "user" not in given:
            # No form may take these.
            variables = ("env", "RESTIC_PASSWORD=of-the-dashboard", "AWS_SESSION_TOKEN=of-the-dashboard")
            server = self.background("n1", *variables, self.lab.swarmctl, "dashboard")
            link = self.until("the link", lambda: next((it for it in server.output.split() if "http://" in it), ""))
        given |= {"story": story, "password": PASSWORD, "pictures": PICTURES, "downloads": self.folder / story}
        script = "".join((SCRIPTS / name).read_text() for name in ("user.js", "setup.js"))
        script = f"const given = {json.dumps(given, default=str)};\n{script}"
        return self.on("n1", *ENABLED_BROWSER, self.folder / f"chromium-{story}", link, input=script).text

    def test_empty_cluster_lists_the_steps(self) -> None:
        self.assertEqual(self.browse("empty"), "Deploy a stack, Give it a domain, Set up backups, Get alerts")

    def test_receiver_is_added_and_tested(self) -> None:
        with Receivers(self.host_address) as receivers:
            good, broken = receivers.hook("ops"), receivers.hook("broken")
            broken.status, broken.text = 500, "<img id=markup src=x>"
            self.swarmctl("notify", "add", "broken", broken.url)
            self.assertNotIn("Get alerts", self.browse("receiver", url=good.url))
            self.assertEqual(good.accepted()[0].headers["Authorization"], "Bearer hunter2")
        self.assertEqual(self.swarmctl("notify", "ls", "-q").text, "ops")
        self.swarmctl("notify", "rm", "ops")

    def test_registry_account_and_image_check(self) -> None:
        registry = RegistryServer(type(self), account=("ann", "hunter2"))
        self.browse("registry", registry=registry.host)
        self.assertEqual(self.swarmctl("registry", "ls", "-q").text, registry.host)
        self.assertEqual(self.bed.get("/swarm/outdated")["Check"], "weekly")

    def test_shown_command_adds_a_machine(self) -> None:
        self.swarmctl("leave", node="n2")
        self.swarmctl("node", "rm", "--force", "n2")
        self.swarmctl(*shlex.split(self.browse("machine"))[1:], node="n2")
        self.becomes(lambda: self.node_state("n2"), "ready")

    def test_stack_follows_git_with_its_deploy_key(self) -> None:
        forge = self.start_forge()
        self.swarmctl("image", "push", IMAGE)
        Repository(forge.folder / "shop").commit({"compose.yml": COMPOSE})
        forge.start_sshd("host")
        key = self.browse("follow", url=forge.ssh_url("shop"), port=PORT)
        self.bed.await_source("shop", "unreachable", "access-refused")
        (forge.folder / "authorized").write_text(key)
        self.browse("polled")
        self.assertEqual(self.page(port=PORT), "hello")

    def test_kit_for_sftp_has_a_key_of_its_own(self) -> None:
        address, folder = self.bed.address("registry"), self.folder
        self.execute("ssh-keygen", "-q", "-N", "", "-t", "ed25519", "-f", "host")
        self.on("registry", "mkdir", "-p", "/run/sshd")
        options = ["-oPidFile=none", "-oStrictModes=no", "-oSubsystem=sftp internal-sftp"]
        options += [f"-oAuthorizedKeysFile={folder}/sftp/authorized.txt", "-h", folder / "host", "-p", SFTP_PORT]
        sshd = ("/usr/sbin/sshd", "-D", "-e", "-f", "/dev/null")
        server = self.background("registry", *sshd, *options, outlives_test=True)
        self.until("sshd listens", lambda: "listening" in server.output)
        known_hosts = f"[{address}]:{SFTP_PORT} {(folder / 'host.pub').read_text()}"
        location = f"sftp://root@{address}:{SFTP_PORT}/{folder}/store"
        self.browse("sftp", location=location, knownHosts=known_hosts)
        checked = self.swarmctl("kit", "check", "sftp/swarm.kit")
        self.assertIn("opens the state", checked.stdout)
        self.assertNotIn("WARNING", checked.stderr)
        password = self.swarmctl("kit", "password", "sftp/swarm.kit").text
        self.assertNotEqual(password, "of-the-dashboard")
        restic = ("restic", "--no-cache", "-r", "store", "ls", "--tag", "volume=shop_data", "latest")
        self.assertIn("/orders", self.execute(*restic, RESTIC_PASSWORD=password).stdout)
        add_login(self, "ada", "--admin")
        self.browse("again", user="ada")
        self.assertEqual((folder / "again/swarm.kit").read_text(), (folder / "sftp/swarm.kit").read_text())

        # A kit of the command line may hold root's key, which no browser gets.
        self.write("ssh/known_hosts", known_hosts)
        self.execute("ssh-keygen", "-q", "-N", "", "-t", "ed25519", "-f", "ssh/id_ed25519")
        self.execute("sh", "-c", "(echo; cat ssh/id_ed25519.pub) >>sftp/authorized.txt")
        for node in self.nodes:
            self.on(node, "mount", "--mkdir=0700", "--bind", folder / "ssh", Path("~root/.ssh").expanduser())
        self.swarmctl("kit", "disable")
        self.swarmctl("kit", "create", "root.kit", "--to", location + "2")
        self.assertIn("none of root's", self.browse("ofRoot", location=location + "2"))

    def test_deployer_can_use_no_form(self) -> None:
        add_login(self, "ann", "--deploy", "shop")
        registry = self.swarmctl("registry", "ls", "-q").text
        refusals = self.browse("deployer", user="ann", registry=registry, url=f"http://{self.host_address}:{PORT}/")
        for path, refusal in json.loads(refusals).items():
            self.assertIn("administrator", refusal, path)

    def test_kit_moves_to_s3(self) -> None:
        storages = self.enterClassContext(Storages(self.host_address, self.folder).running())
        proxies = " ".join(f"{name}={value}" for name, value in storages.variables.items())
        self.write("bin/restic", f'#!/bin/sh\nexec env {proxies} {shutil.which("restic")} "$@"\n').chmod(0o755)
        for node in self.nodes:
            self.on(node, "mount", "--bind", self.folder / "bin", "/usr/local/sbin")
        self.browse("s3", certificate=storages.certificate.read_text())
        self.assertTrue(storages.sizes("kit/snapshots/"))
        kits = [base64.b64decode(path.read_text().split("-----")[2]) for path in self.folder.glob("s3/**/*.kit")]
        variables = [json.loads(kit.splitlines()[0])["Repository"]["Env"] for kit in kits]
        expected = [{"AWS_ACCESS_KEY_ID": f"{it}-id", "AWS_SECRET_ACCESS_KEY": f"{it}-key"} for it in ("some", "other")]
        self.assertCountEqual(variables, expected)
