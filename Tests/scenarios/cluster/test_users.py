"""Who is calling: users with certificates, SSH keys and passwords, by swarmctl and Docker's CLI.

The account swarm-git and sshd's settings exist only in the namespaces of the class.
"""

import json
import os
import shutil
import subprocess
import time
import unittest
from functools import partial
from pathlib import Path
from typing import Any

from user_peer import LOGIN_SOCKET, PORT

from harness import CLIENTS, IMAGE, PYTHON, ROOT, SUPPORT, LabCase, Result, eventually, run, wait_for
from harness.case import DOCKER_CLIENTS

PREFIX, SSH = Path("/mnt/prefix"), Path("/mnt/ssh")
# A copy that every account can read.
PEER = Path("/mnt/user_peer.py")
# The limit for closing the connections of a user who has lost access.
CLOSE_SECONDS = 60


def install(programs: Path) -> None:
    """Installs the programs, the account and sshd's settings as the package does, on private mounts."""
    # sshd runs only programs whose folders belong to root alone.
    for folder in ("/mnt", "/run"):
        run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", folder)
    for folder in (PREFIX / "bin", PREFIX / "lib/swarm", SSH, Path("/mnt/upper"), Path("/mnt/overlay")):
        folder.mkdir(parents=True)
    run("mount", "-t", "overlay", "-o", "lowerdir=/etc,upperdir=/mnt/upper,workdir=/mnt/overlay", "overlay", "/etc")
    for program in ("swarmd", "swarmctl", "container-init"):
        run("install", "-m", "755", programs / program, PREFIX / "bin")
    run("install", "-m", "755", ROOT / "deploy/package/sshd-setup", PREFIX / "lib/swarm")
    run("install", "-m", "644", SUPPORT / PEER.name, PEER)
    run("systemd-sysusers", ROOT / "deploy/package/sysusers.conf")
    shutil.rmtree("/etc/ssh/sshd_config.d", ignore_errors=True)
    Path("/etc/ssh/sshd_config.d").mkdir()
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", SSH / "host_key")
    Path("/etc/ssh/sshd_config").write_text(
        f"Include /etc/ssh/sshd_config.d/*.conf\nHostKey {SSH}/host_key\nUsePAM no\nSubsystem sftp internal-sftp\n"
        "AuthorizedKeysFile none\nPasswordAuthentication no\nKbdInteractiveAuthentication no\n"
    )
    run(PREFIX / "lib/swarm/sshd-setup", "on")
    settings = [f"UserKnownHostsFile {SSH}/known_hosts", "StrictHostKeyChecking accept-new", "LogLevel ERROR"]
    settings += ["BatchMode yes", "IdentitiesOnly yes", "KexAlgorithms curve25519-sha256"]
    (SSH / "ssh_config").write_text("\n".join(settings) + "\n")
    (PREFIX / "bin/ssh").write_text(f'#!/bin/sh\nexec /usr/bin/ssh -F {SSH}/ssh_config "$@"\n')
    (PREFIX / "bin/ssh").chmod(0o755)


class Users(LabCase):
    managers, budget_seconds = 2, 120

    @classmethod
    def setUpClass(cls) -> None:
        os.environ["PATH"] = f"{PREFIX}/bin:{os.environ['PATH']}:/usr/sbin:{DOCKER_CLIENTS}/usr/bin"
        os.environ.update(NO_PROXY="*", no_proxy="*")
        tools = ("sshd", "ssh", "docker", "curl", "openssl", "systemd-sysusers")
        if missing := [tool for tool in tools if not shutil.which(tool)]:
            raise unittest.SkipTest(f"{', '.join(missing)} is missing: make test-deps")
        install(cls.programs)
        cls.programs = PREFIX / "bin"
        super().setUpClass()
        cls.bed.on("n1", "sh", "-c", f"mkdir -p /run/sshd && /usr/sbin/sshd -o PidFile=none -E {SSH}/sshd.log")
        cls.addClassCleanup(lambda: print((SSH / "sshd.log").read_text()))
        options = ["--name=shop_web", "--label=com.docker.stack.namespace=shop", "--constraint=node.hostname==n2"]
        cls.bed.on("n2", "swarmctl", "service", "create", *options, "--no-resolve-image", IMAGE, "sleep", "3600")

    def setUp(self) -> None:
        if left_by_a_failure := self.swarmctl("user", "ls", "-q").text.split():
            self.swarmctl("user", "rm", *left_by_a_failure)
        # A listener that is still open presents the authority of the previous test's users.
        self.await_listeners(False)

    def laptop(self, client: str, context: str, *words: object, **options: Any) -> Result:
        return self.on("outside", client, "--context", context, *words, **options)

    def listens(self, node: str) -> bool:
        return bool(self.bed.on(node, "ss", "-Hltn", f"sport = {PORT}"))

    def await_listeners(self, are_open: bool) -> None:
        self.becomes(lambda: set(map(self.listens, self.nodes)), {are_open}, CLOSE_SECONDS)

    def await_logins(self) -> None:
        eventually(lambda: self.on("n1", "test", "-e", LOGIN_SOCKET))

    def enrol(self, name: str, *role: str, node: str = "n1") -> str:
        """Returns the invitation, which must work at the first attempt."""
        invitation = self.swarmctl("user", "add", name, "-q", *role, node=node).text
        self.await_listeners(True)
        self.on("outside", "swarmctl", "context", "add", name, invitation)
        return invitation

    def tls_files(self, context: str) -> Path:
        return Path(
            self.execute("swarmctl", "context", "inspect", "-f", "{{.Storage.TLSPath}}", context).text, "docker"
        )

    def ssh_key(self, name: str) -> Path:
        """Creates a key, with which `ssh NAME` logs in at n1."""
        self.execute("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", name)
        with open(SSH / "ssh_config", "a") as config:
            config.write(f"Host {name}\nHostName {self.bed.address('n1')}\nIdentityFile {self.folder / name}\n")
        return self.folder / f"{name}.pub"

    def stream(self, *command: object) -> subprocess.Popen:
        """Starts a command outside of the cluster, and waits until it prints "open"."""
        output = self.folder / f"stream-{time.monotonic_ns()}"
        words = ["swarmctl", "lab", "exec", "--dir", self.lab.folder, "outside", "--", *map(str, command)]
        with output.open("w") as file:
            process = self.spawn(words, stdout=file, stderr=file)
        self.assertRegex(wait_for(f"output of {command}", output.read_text), "^open")
        self.assertIsNone(process.poll(), output.read_text())
        return process

    def hold(self, context: str, node: str, request: str) -> subprocess.Popen:
        return self.stream(PYTHON, PEER, "hold", self.tls_files(context), self.bed.address(node), request)

    def login(self, request: dict, account: str = "root", **options: Any) -> Result:
        return self.on("n1", "setpriv", "--reuid", account, PYTHON, PEER, "log-in", json.dumps(request), **options)

    def test_nothing_listens_without_users(self) -> None:
        self.assertEqual(self.swarmctl("whoami").text, "root: admin")
        self.assertFalse(self.listens("n1"))
        self.assertEqual(self.on("n1", "test", "-e", LOGIN_SOCKET, must_succeed=False).status, 1)

    def test_an_invitation_gives_one_certificate(self) -> None:
        invitation = self.swarmctl("user", "add", "ci", "-q", "--deploy=shop*", "--view=*", "--expires=90d").text
        self.assertNotIn(invitation.split("-")[3], self.swarmctl("user", "inspect", "ci").text)
        parts = invitation.split("-")
        add = partial(self.on, "outside", "swarmctl", "context", "add")
        self.await_listeners(True)
        self.fails_with("not the cluster that issued", add, "ci", "-".join(parts[:2] + ["0" * 64] + parts[3:]))
        self.fails_with("was used or replaced", add, "ci", "-".join(parts[:3] + ["0" * 32] + parts[4:]))
        self.fails_with("not a name for a context", add, "a/b", invitation)
        add("ci", "-", input=invitation + "\n")
        self.fails_with("was used or replaced", add, "again", invitation)
        self.assertEqual(self.execute("swarmctl", "context", "ls", "-q").text.split(), ["ci", "default"])
        self.assertEqual((self.tls_files("ci") / "key.pem").stat().st_mode & 0o777, 0o600)

        me = json.loads(self.laptop("swarmctl", "ci", "whoami", "-f", "json").text)[0]
        self.assertEqual(
            (me["Name"], me["Admin"], me["Deploy"], me["Origin"]), ("ci", False, ["shop*"], f"{self.lab.prefix}.2"), me
        )
        self.assertEqual(self.laptop("docker", "ci", "service", "ls", "--format", "{{.Name}}").text, "shop_web")
        self.assertEqual(self.laptop("swarmctl", "ci", "user", "update", "ci", "--admin", must_succeed=False).status, 1)
        token = self.laptop("docker", "ci", "swarm", "join-token", "-q", "manager", must_succeed=False)
        self.assertNotIn("SWMTKN", token.output)

        url, authority = f"https://{self.bed.address('n1')}:{PORT}", self.tls_files("ci") / "ca.pem"
        curl = partial(self.on, "outside", "curl", "-s", "--cacert", authority, "-w", "%{http_code}")
        for path in ("_ping", "services", "users", "v2/", "grpc"):
            self.assertRegex(curl(f"{url}/{path}").text, "401$", path)
        # The user's own key, in a certificate that the cluster has not signed.
        key = self.tls_files("ci") / "key.pem"
        self.execute("openssl", "req", "-x509", "-key", key, "-subj", "/CN=ci", "-out", self.folder / "own.pem")
        forged = curl("--key", key, "--cert", self.folder / "own.pem", f"{url}/_ping", must_succeed=False)
        self.assertNotEqual(forged.status, 0, forged.output)

        self.swarmctl("ca", "rotate")
        self.swarmctl("user", "update", "ci", "--deploy-add", "blog", node="n2")
        eventually(
            lambda: self.assertRegex(self.laptop("swarmctl", "ci", "whoami").text, r"^ci: deploy blog,shop\*; view \*")
        )
        self.swarmctl("user", "rm", "ci")
        self.await_listeners(False)

        invitation = self.enrol("next", "--admin", "--address", self.bed.address("n2"))
        self.assertNotEqual(invitation.split("-")[2], parts[2], "an authority without users is replaced")
        self.assertEqual(self.swarmctl("user", "invite", "next", "-q").text.split("-")[2], invitation.split("-")[2])
        self.assertEqual(self.laptop("swarmctl", "next", "whoami").text, "next: admin")
        self.swarmctl("user", "rm", "next")

    def test_removal_ends_connections(self) -> None:
        self.enrol("keeper", "--admin")
        self.enrol("ada", "--admin")
        self.fails_with("lock you out", self.laptop, "swarmctl", "ada", "user", "rm", "ada")
        task = self.swarmctl("ps", "-q", "--filter", "name=shop_web", node="n2").text
        streams = [
            self.hold("ada", "n1", "GET /_ping"),
            self.hold("ada", "n1", "GET /events"),
            self.hold("ada", "n2", "POST /grpc"),
            # The task is on the other node.
            self.stream("docker", "--context", "ada", "exec", "-i", task, "sh", "-c", "echo open; sleep 600"),
        ]
        other = self.hold("keeper", "n1", "GET /events")
        self.swarmctl("user", "rm", "ada")
        for stream in streams:
            stream.wait(CLOSE_SECONDS)
        self.fails_with("belongs to no user", self.laptop, "docker", "ada", "service", "ls")
        # A new user of that name does not revive the old key.
        self.swarmctl("user", "add", "ada", "--admin")
        self.fails_with("belongs to no user", self.laptop, "swarmctl", "ada", "whoami")
        self.assertIsNone(other.poll())
        self.swarmctl("user", "update", "keeper", "--expires", "1s", node="n2")
        other.wait(CLOSE_SECONDS)
        self.fails_with("expired at", self.laptop, "swarmctl", "keeper", "whoami")
        self.swarmctl("user", "update", "keeper", "--expires", "never")
        self.laptop("swarmctl", "keeper", "whoami")
        self.swarmctl("user", "rm", "ada", "keeper")

    def test_ssh_keys(self) -> None:
        key = self.ssh_key("bob")
        self.ssh_key("stranger")
        self.fails_with("private key", self.swarmctl, "user", "add", "bob", "--admin", "--ssh-key", self.folder / "bob")
        self.swarmctl("user", "add", "bob", "--deploy", "shop", "--ssh-key", key)
        self.fails_with("belongs to the user bob", self.swarmctl, "user", "add", "eve", "--admin", "--ssh-key", key)
        self.await_logins()
        self.assertFalse(self.listens("n1"))
        host = "ssh://swarm-git@bob"
        me = self.on("outside", "swarmctl", "-H", host, "whoami", "-f", "{{.Name}} {{.Admin}} {{.Origin}}").text
        self.assertEqual(me, f"bob false {self.lab.prefix}.2 (ssh)")
        self.assertEqual(
            self.on("outside", "docker", "-H", host, "service", "ls", "--format", "{{.Name}}").text, "shop_web"
        )
        self.fails_with(
            "must be a running manager", self.on, "outside", "swarmctl", "-H", "ssh://swarm-git@stranger", "whoami"
        )
        ssh = partial(self.on, "outside", "ssh", "-l", "swarm-git")
        self.fails_with("command is refused", ssh, "bob", "id")
        self.fails_with(
            "command is refused", ssh, "bob", "swarmctl system dial-stdio --host unix:///run/swarm/swarm.sock"
        )
        self.fails_with("administratively prohibited", ssh, "-o", "LogLevel=INFO", "-W", "127.0.0.1:22", "bob")
        self.fails_with("Permission denied", self.on, "outside", "ssh", "-l", "root", "bob", "true")
        self.fails_with(
            "ermission denied", self.on, "n1", "setpriv", "--reuid", "swarm-git", "--clear-groups", "swarmctl", "info"
        )
        fingerprint = self.execute("ssh-keygen", "-lf", key).text.split()[1]
        self.fails_with("only the account swarm-git", self.login, {"SSHKey": fingerprint}, account="nobody")

        task = self.swarmctl("ps", "-q", "--filter", "name=shop_web", node="n2").text
        self.swarmctl("user", "update", "bob", "--admin")
        command = ("-H", host, "exec", "-i", task, "sh", "-c", "echo open; sleep 600")
        streams = [self.stream(client, *command) for client in CLIENTS]
        self.swarmctl("user", "update", "bob", "--key-rm", fingerprint, node="n2")
        for stream in streams:
            stream.wait(CLOSE_SECONDS)
        self.fails_with("Permission denied", ssh, "bob")
        wait_for("the sessions' sockets are gone", lambda: self.on("n1", "ls", "/run/swarm-users").text == "login.sock")
        self.swarmctl("user", "rm", "bob")

    def test_streams_and_builds(self) -> None:
        """Input that ends before the output, and buildx's connections, by both ways in."""
        if not (self.bed.work / ".docker/cli-plugins/docker-buildx").exists():
            self.skipTest("buildx is missing: make test-deps")
        self.enrol("tls", "--admin")
        self.swarmctl("user", "update", "tls", "--ssh-key-add", self.ssh_key("tls"))
        self.await_logins()
        self.execute("swarmctl", "context", "create", "ssh", "--host", "ssh://swarm-git@tls")
        task = self.swarmctl("ps", "-q", "--filter", "name=shop_web", node="n2").text
        text = "0123456789abcdef" * (1 << 19)
        self.write("image/Dockerfile", "FROM scratch\nCOPY busybox /bin/\n")
        shutil.copy("/bin/busybox", self.folder / "image")
        for context in ("tls", "ssh"):
            for program in ("docker", "swarmctl"):
                echo = self.laptop(program, context, "exec", "-i", task, "/bin/busybox", "cat", input=text).text
                is_whole = echo == text
                self.assertTrue(is_whole, f"{program} by {context}: {len(echo)} of {len(text)} bytes")
            self.laptop("docker", context, "buildx", "build", "-t", f"built:{context}", self.folder / "image")
            self.swarmctl("image", "inspect", f"built:{context}")
        self.swarmctl("user", "rm", "tls")

    def test_any_account_logs_in_with_a_link_once(self) -> None:
        secret = self.swarmctl("user", "add", "eve", "--view", "shop", "--browser", "-q").text.split("=")[1]
        request = {"Link": secret, "Password": "plum orbit lantern nine", "Origin": "192.0.2.7"}
        self.await_logins()
        eventually(lambda: self.assertEqual(self.login(request, account="nobody").text, "eve 192.0.2.7 (dashboard)"))
        self.fails_with("was used", self.login, request)
        self.fails_with("needs either", self.login, {})
        self.swarmctl("user", "rm", "eve")

    def test_certificates_of_tcp(self) -> None:
        """Both listeners are open side by side, and neither takes the other's certificates."""
        new = ("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc")
        self.execute(*new, "-subj", "/CN=own", "-keyout", self.folder / "ca.key", "-out", self.folder / "ca.pem")
        leaf = ["-CA", self.folder / "ca.pem", "-CAkey", self.folder / "ca.key", "-addext", "basicConstraints=CA:FALSE"]
        leaf += ["-addext", f"subjectAltName=IP:{self.bed.address('n1')}"]
        self.execute(
            *new, *leaf, "-subj", "/CN=ops", "-keyout", self.folder / "ops.key", "-out", self.folder / "ops.pem"
        )
        own = ("--tlscert", self.folder / "ops.pem", "--tlskey", self.folder / "ops.key")
        trust, host = ("--tlscacert", self.folder / "ca.pem"), f"tcp://{self.bed.address('n1')}:2376"
        self.enrol("viewer", "--view", "*")
        self.kill("n1")
        self.start("n1", "--tcp", "0.0.0.0:2376", *trust, *own)
        eventually(lambda: self.laptop("swarmctl", "viewer", "whoami"))
        self.becomes(lambda: self.on("outside", "swarmctl", "whoami", "-H", host, *trust, *own).text, "CN=ops: admin")
        files = self.tls_files("viewer")
        users = ("--tlscert", files / "cert.pem", "--tlskey", files / "key.pem")
        self.fails_with("cannot reach", self.on, "outside", "swarmctl", "whoami", "-H", host, *trust, *users)
        self.fails_with("cannot reach", self.laptop, "swarmctl", "viewer", "whoami", *own)
        self.swarmctl("user", "rm", "viewer")

    def test_connections_end_without_a_leader(self) -> None:
        self.enrol("night", "--admin")
        stream = self.hold("night", "n1", "GET /_ping")
        self.kill("n2")
        try:
            stream.wait(CLOSE_SECONDS)
        finally:
            self.start("n2")
        eventually(lambda: self.laptop("swarmctl", "night", "whoami"))
        self.swarmctl("user", "rm", "night")

    def test_sshd_settings(self) -> None:
        setup = PREFIX / "lib/swarm/sshd-setup"
        own, main = Path("/etc/ssh/sshd_config.d/swarmd.conf"), Path("/etc/ssh/sshd_config")
        usual = main.read_text()
        self.assertEqual(self.execute("id", "-Gn", "swarm-git").text, "swarm-git")
        self.execute(setup, "off")
        for text, reason in (
            (usual + "NoSuchSetting 1\n", "finds a fault"),
            (usual.split("\n", 1)[1], "must begin with"),
        ):
            main.write_text(text)
            self.fails_with(reason, self.execute, setup, "on")
            self.assertFalse(own.exists())
        main.write_text(usual)
        own.write_text("# mine\n")
        self.execute(setup, "on")
        self.assertEqual(own.read_text(), "# mine\n")
        own.unlink()
        self.execute(setup, "on")
        self.execute("sshd", "-t")
