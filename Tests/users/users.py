#!/usr/bin/python3
"""Tests who is calling: users with certificates, SSH keys and tickets, by swarmctl and Docker's CLI.

Run it as root through Tests/scripts/inside.sh. The account swarm-git and sshd's settings exist only in its namespaces.
"""

import argparse
import contextlib
import json
import os
import shutil
import socket
import ssl
import subprocess
import sys
import time
import traceback
from pathlib import Path
from unittest import SkipTest

PREFIX = Path("/mnt/prefix")
WORK = Path("/mnt/work")
BUILDX = Path(".build/docker-clients/config/cli-plugins/docker-buildx")
NETWORK = "10.66.51"
PORT = 2374
LOGIN_SOCKET = "/run/swarm-users/login.sock"
WAIT_SECONDS = 60
ENVIRONMENT = {"HOME": str(WORK), "PATH": f"{PREFIX}/bin:{os.environ['PATH']}:/usr/sbin"}


def attempt(*command, **options):
    options = {"input": "", "env": ENVIRONMENT, "timeout": WAIT_SECONDS} | options
    return subprocess.run([str(word) for word in command], capture_output=True, text=True, **options)


def run(*command, **options):
    result = attempt(*command, **options)
    assert result.returncode == 0, f"{command}: status {result.returncode}\n{result.stdout}{result.stderr}"
    return result.stdout.strip()


def refused(text, *command, **options):
    result = attempt(*command, **options)
    assert result.returncode != 0 and text in result.stderr, f"{command}: no {text!r}\n{result.stdout}{result.stderr}"


def wait_for(what, condition):
    deadline = time.monotonic() + WAIT_SECONDS
    while not (value := condition()):
        assert time.monotonic() < deadline, f"not within {WAIT_SECONDS} s: {what}"
        time.sleep(0.05)
    return value


def on(host, *command):
    return ("swarmctl", "lab", "exec", "--dir", lab, host, "--", *command)


def admin(*words, node="n1"):
    return ("swarmctl", "-H", f"unix://{lab}/{node}/swarm.sock", *words)


def laptop(program, context, *words):
    """A command on a machine outside of the cluster."""
    return on("outside", program, "--context", context, *words)


def address(node):
    return run(*admin("info", "--format", "{{.Swarm.NodeAddr}}", node=node))


def listens(node):
    return bool(run(*on(node, "ss", "-Hltn", f"sport = {PORT}")))


def wait_for_closed_listeners():
    wait_for("the listeners close", lambda: not listens("n1") and not listens("n2"))


def enrol(name, *role, node="n1"):
    invitation = run(*admin("user", "add", name, "-q", *role, node=node))
    wait_for("both managers listen", lambda: listens("n1") and listens("n2"))
    run(*on("outside", "swarmctl", "context", "add", name, invitation))
    return invitation


def tls_files(context):
    return Path(run("swarmctl", "context", "inspect", "-f", "{{.Storage.TLSPath}}", context)) / "docker"


def ssh_key(name):
    """Creates a key, with which `ssh NAME` logs in at n1."""
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", WORK / name)
    with open(WORK / "ssh_config", "a") as config:
        config.write(f"Host {name}\nHostName {address('n1')}\nIdentityFile {WORK / name}\n")
    return WORK / f"{name}.pub"


@contextlib.contextmanager
def streaming(*command):
    """Runs a command until the block ends. The block begins after the command's first line."""
    output = WORK / f"stream-{time.monotonic_ns()}"
    with open(output, "w") as file:
        process = subprocess.Popen(command, env=ENVIRONMENT, stdin=subprocess.PIPE, stdout=file, stderr=file)
    try:
        wait_for(f"output of {command}", output.read_text)
        assert output.read_text().startswith("open") and process.poll() is None, output.read_text()
        yield process
    finally:
        process.kill()
        process.wait()


def hold(context, node, request):
    """A client that sends a request with a context's key, and then neither writes nor closes."""
    return on("outside", sys.executable, __file__, "--hold", tls_files(context), address(node), request)


def hold_connection(folder, host, request):
    context = ssl.create_default_context(cafile=f"{folder}/ca.pem")
    context.load_cert_chain(f"{folder}/cert.pem", f"{folder}/key.pem")
    connection = context.wrap_socket(socket.create_connection((host, PORT)), server_hostname=host)
    upgrade = "Connection: Upgrade\r\nUpgrade: h2c\r\n" if "/grpc" in request else ""
    connection.sendall(f"{request} HTTP/1.1\r\nHost: m\r\n{upgrade}\r\n".encode())
    answer = connection.recv(4096)
    assert answer.split()[1] == (b"101" if upgrade else b"200"), answer
    print("open", flush=True)
    with contextlib.suppress(OSError):
        while connection.recv(4096):
            pass


def log_in(request):
    """Sends a request to the login socket, and prints who the session's caller is, or the refusal."""
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(LOGIN_SOCKET)
    connection.sendall(request.encode() + b"\n")
    answer = json.loads(connection.makefile().readline())
    if "Refusal" in answer:
        sys.exit(answer["Refusal"])
    host = f"unix://{answer['Socket']}"
    refused("no further ticket", "swarmctl", "-H", host, "user", "ticket")
    print(run("swarmctl", "-H", host, "whoami", "-f", "{{.Name}} {{.Origin}}"))


def login(request, account="root"):
    script = WORK / "users.py"
    return on("n1", "setpriv", "--reuid", account, sys.executable, script, "--log-in", json.dumps(request))


def without_users():
    assert run(*admin("whoami")) == "root: admin"
    assert not listens("n1") and attempt(*on("n1", "test", "-e", LOGIN_SOCKET)).returncode == 1
    refused("not a user", *admin("user", "ticket"))


def certificates():
    invitation = run(*admin("user", "add", "ci", "-q", "--deploy", "shop*", "--view", "*", "--expires", "90d"))
    assert invitation.split("-")[3] not in run(*admin("user", "inspect", "ci"))
    parts = invitation.split("-")
    add = on("outside", "swarmctl", "context", "add")
    wait_for("n2 listens", lambda: listens("n2"))
    refused("not the cluster that issued", *add, "ci", "-".join(parts[:2] + ["0" * 64] + parts[3:]))
    refused("was used or replaced", *add, "ci", "-".join(parts[:3] + ["0" * 32] + parts[4:]))
    refused("not a name for a context", *add, "a/b", invitation)
    run(*add, "ci", "-", input=invitation + "\n")
    refused("was used or replaced", *add, "again", invitation)
    assert run("swarmctl", "context", "ls", "-q").split() == ["ci", "default"]
    assert (tls_files("ci") / "key.pem").stat().st_mode & 0o777 == 0o600

    me = json.loads(run(*laptop("swarmctl", "ci", "whoami", "-f", "json")))[0]
    assert (me["Name"], me["Admin"], me["Deploy"], me["Origin"]) == ("ci", False, ["shop*"], f"{NETWORK}.2"), me
    assert run(*laptop("docker", "ci", "service", "ls", "--format", "{{.Name}}")) == "shop_web"
    assert attempt(*laptop("swarmctl", "ci", "user", "update", "ci", "--admin")).returncode == 1
    assert attempt(*laptop("docker", "ci", "swarm", "join-token", "-q", "manager")).stdout.count("SWMTKN") == 0

    curl = on("outside", "curl", "-s", "--noproxy", "*", "--cacert", tls_files("ci") / "ca.pem", "-w", "%{http_code}")
    for path in ("_ping", "services", "users", "v2/", "grpc"):
        assert run(*curl, f"https://{address('n1')}:{PORT}/{path}").endswith("401"), path
    # The user's own key, in a certificate that the cluster has not signed.
    key = tls_files("ci") / "key.pem"
    run("openssl", "req", "-x509", "-key", key, "-subj", "/CN=ci", "-out", WORK / "own.pem")
    assert attempt(*curl, "--key", key, "--cert", WORK / "own.pem", f"https://{address('n1')}:{PORT}/_ping").returncode

    run(*admin("ca", "rotate"))
    run(*admin("user", "update", "ci", "--deploy-add", "blog", node="n2"))
    assert run(*laptop("swarmctl", "ci", "whoami")).startswith("ci: deploy blog,shop*; view *")
    run(*admin("user", "rm", "ci"))
    wait_for_closed_listeners()

    invitation = enrol("next", "--admin", "--address", address("n2"))
    assert invitation.split("-")[2] != parts[2], "an authority without users is replaced"
    assert run(*admin("user", "invite", "next", "-q")).split("-")[2] == invitation.split("-")[2]
    assert run(*laptop("swarmctl", "next", "whoami")) == "next: admin"
    run(*admin("user", "rm", "next"))


def removal_ends_connections():
    enrol("keeper", "--admin")
    enrol("ada", "--admin")
    refused("lock you out", *laptop("swarmctl", "ada", "user", "rm", "ada"))
    task = run(*admin("ps", "-q", "--filter", "name=shop_web", node="n2"))
    with contextlib.ExitStack() as stack:
        commands = [
            hold("ada", "n1", "GET /_ping"),
            hold("ada", "n1", "GET /events"),
            hold("ada", "n2", "POST /grpc"),
            # The task is on the other node.
            laptop("docker", "ada", "exec", "-i", task, "sh", "-c", "echo open; sleep 600"),
        ]
        streams = [stack.enter_context(streaming(*command)) for command in commands]
        other = stack.enter_context(streaming(*hold("keeper", "n1", "GET /events")))
        run(*admin("user", "rm", "ada"))
        for stream in streams:
            stream.wait(WAIT_SECONDS)
        refused("belongs to no user", *laptop("docker", "ada", "service", "ls"))
        # A new user of that name does not revive the old key.
        run(*admin("user", "add", "ada", "--admin"))
        refused("belongs to no user", *laptop("swarmctl", "ada", "whoami"))
        assert other.poll() is None
        run(*admin("user", "update", "keeper", "--expires", "1s", node="n2"))
        other.wait(WAIT_SECONDS)
    refused("expired at", *laptop("swarmctl", "keeper", "whoami"))
    run(*admin("user", "update", "keeper", "--expires", "never"))
    run(*laptop("swarmctl", "keeper", "whoami"))
    run(*admin("user", "rm", "ada", "keeper"))


def ssh_keys():
    key = ssh_key("bob")
    ssh_key("stranger")
    refused("private key", *admin("user", "add", "bob", "--admin", "--ssh-key", WORK / "bob"))
    run(*admin("user", "add", "bob", "--deploy", "shop", "--ssh-key", key))
    refused("belongs to the user bob", *admin("user", "add", "eve", "--admin", "--ssh-key", key))
    assert not listens("n1")
    host = "ssh://swarm-git@bob"
    me = run(*on("outside", "swarmctl", "-H", host, "whoami", "-f", "{{.Name}} {{.Admin}} {{.Origin}}"))
    assert me == f"bob false {NETWORK}.2 (ssh)", me
    assert run(*on("outside", "docker", "-H", host, "service", "ls", "--format", "{{.Name}}")) == "shop_web"
    refused("must be a running manager", *on("outside", "swarmctl", "-H", "ssh://swarm-git@stranger", "whoami"))
    ssh = on("outside", "ssh", "-l", "swarm-git")
    refused("command is refused", *ssh, "bob", "id")
    refused("command is refused", *ssh, "bob", "swarmctl system dial-stdio --host unix:///run/swarm/swarm.sock")
    refused("administratively prohibited", *ssh, "-o", "LogLevel=INFO", "-W", "127.0.0.1:22", "bob")
    refused("Permission denied", *on("outside", "ssh", "-l", "root", "bob", "true"))
    refused("ermission denied", *on("n1", "setpriv", "--reuid", "swarm-git", "--clear-groups", "swarmctl", "info"))
    fingerprint = run("ssh-keygen", "-lf", key).split()[1]
    refused("only the account swarm-git", *login({"SSHKey": fingerprint}, account="nobody"))

    task = run(*admin("ps", "-q", "--filter", "name=shop_web", node="n2"))
    run(*admin("user", "update", "bob", "--admin"))
    command = ("-H", host, "exec", "-i", task, "sh", "-c", "echo open; sleep 600")
    with streaming(*on("outside", "docker", *command)) as one, streaming(*on("outside", "swarmctl", *command)) as two:
        run(*admin("user", "update", "bob", "--key-rm", fingerprint, node="n2"))
        one.wait(WAIT_SECONDS)
        two.wait(WAIT_SECONDS)
    refused("Permission denied", *ssh, "bob")
    wait_for("the sessions' sockets are gone", lambda: run(*on("n1", "ls", "/run/swarm-users")) == "login.sock")
    run(*admin("user", "rm", "bob"))


def streams_and_builds():
    """Input that ends before the output, and buildx's connections, by both ways in."""
    if not BUILDX.exists():
        raise SkipTest(f"{BUILDX} is missing: make test-deps")
    enrol("tls", "--admin")
    run(*admin("user", "update", "tls", "--ssh-key-add", ssh_key("tls")))
    run("swarmctl", "context", "create", "ssh", "--host", "ssh://swarm-git@tls")
    task = run(*admin("ps", "-q", "--filter", "name=shop_web", node="n2"))
    text = "0123456789abcdef" * (1 << 19)
    (WORK / "image/Dockerfile").write_text("FROM scratch\nCOPY bin /bin\n")
    (WORK / ".docker/cli-plugins").mkdir()
    (WORK / ".docker/cli-plugins/docker-buildx").symlink_to(BUILDX.resolve())
    for context in ("tls", "ssh"):
        for program in ("docker", "swarmctl"):
            echo = run(*laptop(program, context, "exec", "-i", task, "/bin/busybox", "cat"), input=text)
            is_whole = echo == text
            assert is_whole, f"{program} by {context}: {len(echo)} of {len(text)} bytes"
        run(*laptop("docker", context, "buildx", "build", "-t", f"built:{context}", WORK / "image"))
        run(*admin("image", "inspect", f"built:{context}"))
    run(*admin("user", "rm", "tls"))


def certificates_of_tcp():
    """Both listeners are open side by side, and neither takes the other's certificates."""
    new = ("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc")
    run(*new, "-subj", "/CN=own", "-keyout", WORK / "ca.key", "-out", WORK / "ca.pem")
    leaf = ["-CA", WORK / "ca.pem", "-CAkey", WORK / "ca.key", "-addext", "basicConstraints=CA:FALSE"]
    leaf += ["-addext", f"subjectAltName=IP:{address('n1')}"]
    run(*new, *leaf, "-subj", "/CN=ops", "-keyout", WORK / "ops.key", "-out", WORK / "ops.pem")
    own = ("--tlscert", WORK / "ops.pem", "--tlskey", WORK / "ops.key")
    trust, host = ("--tlscacert", WORK / "ca.pem"), f"tcp://{address('n1')}:2376"
    enrol("viewer", "--view", "*")
    run("swarmctl", "lab", "kill", "--dir", lab, "n1")
    run("swarmctl", "lab", "start", "--dir", lab, "n1", "--", "--tcp", "0.0.0.0:2376", *trust, *own)
    wait_for("the user is admitted again", lambda: attempt(*laptop("swarmctl", "viewer", "whoami")).returncode == 0)
    assert run(*on("outside", "swarmctl", "whoami", "-H", host, *trust, *own)) == "CN=ops: admin"
    files = tls_files("viewer")
    users = ("--tlscert", files / "cert.pem", "--tlskey", files / "key.pem")
    refused("cannot reach", *on("outside", "swarmctl", "whoami", "-H", host, *trust, *users))
    refused("cannot reach", *laptop("swarmctl", "viewer", "whoami", *own))
    run(*admin("user", "rm", "viewer"))


def tickets():
    enrol("eve", "--view", "shop", node="n2")
    run(*admin("user", "add", "spare", "--view", "shop"))
    ticket = run(*laptop("swarmctl", "eve", "user", "ticket"))
    assert attempt(*laptop("swarmctl", "eve", "user", "ticket", "eve")).returncode == 1
    wait_for("n1 takes logins", lambda: attempt(*on("n1", "test", "-e", LOGIN_SOCKET)).returncode == 0)
    assert run(*login({"Ticket": ticket, "Origin": "192.0.2.7"}, account="nobody")) == "eve 192.0.2.7 (dashboard)"
    refused("was used", *login({"Ticket": ticket}))
    for _ in range(8):
        run(*admin("user", "ticket", "spare"))
    refused("8 unused tickets", *admin("user", "ticket", "spare"))
    refused("needs either", *login({}))
    ticket = run(*laptop("swarmctl", "eve", "user", "ticket"))
    fingerprint = json.loads(run(*admin("user", "inspect", "eve")))[0]["Keys"][0]["Fingerprint"]
    run(*admin("user", "update", "eve", "--key-rm", fingerprint))
    refused("was used", *login({"Ticket": ticket}))
    assert run(*login({"Ticket": run(*admin("user", "ticket", "eve"))})).startswith("eve ")
    run(*admin("user", "rm", "eve", "spare"))


def without_a_leader():
    enrol("night", "--admin")
    with streaming(*hold("night", "n1", "GET /_ping")) as stream:
        run("swarmctl", "lab", "kill", "--dir", lab, "n2")
        try:
            stream.wait(WAIT_SECONDS)
        finally:
            run("swarmctl", "lab", "start", "--dir", lab, "n2")
    wait_for("the user is admitted again", lambda: attempt(*laptop("swarmctl", "night", "whoami")).returncode == 0)
    run(*admin("user", "rm", "night"))


def sshd_settings():
    setup = PREFIX / "lib/swarm/sshd-setup"
    own, main = Path("/etc/ssh/sshd_config.d/swarmd.conf"), Path("/etc/ssh/sshd_config")
    usual = main.read_text()
    assert run("id", "-Gn", "swarm-git") == "swarm-git"
    run(setup, "off")
    for text, reason in ((usual + "NoSuchSetting 1\n", "finds a fault"), (usual.split("\n", 1)[1], "must begin with")):
        main.write_text(text)
        refused(reason, setup, "on")
        assert not own.exists()
    main.write_text(usual)
    own.write_text("# mine\n")
    run(setup, "on")
    assert own.read_text() == "# mine\n"
    own.unlink()
    run(setup, "on")
    run("sshd", "-t")


TESTS = [without_users, certificates, removal_ends_connections, ssh_keys, streams_and_builds, tickets]
TESTS += [certificates_of_tcp, without_a_leader, sshd_settings]


def install(programs):
    """Installs the programs, the account and sshd's settings as the package does, on private mounts."""
    # sshd runs only programs whose folders belong to root alone.
    for folder in ("/mnt", "/run"):
        run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", folder)
    for folder in (PREFIX / "bin", PREFIX / "lib/swarm", WORK, Path("/mnt/upper"), Path("/mnt/overlay")):
        folder.mkdir(parents=True)
    run("mount", "-t", "overlay", "-o", "lowerdir=/etc,upperdir=/mnt/upper,workdir=/mnt/overlay", "overlay", "/etc")
    for program in ("swarmd", "swarmctl", "container-init"):
        run("install", "-m", "755", programs / program, PREFIX / "bin")
    run("install", "-m", "755", "deploy/sshd-setup", PREFIX / "lib/swarm")
    run("install", "-m", "644", __file__, WORK)
    run("systemd-sysusers", Path("deploy/sysusers.conf").resolve())
    shutil.rmtree("/etc/ssh/sshd_config.d", ignore_errors=True)
    Path("/etc/ssh/sshd_config.d").mkdir()
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", WORK / "host_key")
    Path("/etc/ssh/sshd_config").write_text(
        f"Include /etc/ssh/sshd_config.d/*.conf\nHostKey {WORK}/host_key\nUsePAM no\nSubsystem sftp internal-sftp\n"
        "AuthorizedKeysFile none\nPasswordAuthentication no\nKbdInteractiveAuthentication no\n"
    )
    run(PREFIX / "lib/swarm/sshd-setup", "on")
    settings = [f"UserKnownHostsFile {WORK}/known_hosts", "StrictHostKeyChecking accept-new", "LogLevel ERROR"]
    settings += ["BatchMode yes", "IdentitiesOnly yes", "KexAlgorithms curve25519-sha256"]
    (WORK / "ssh_config").write_text("\n".join(settings) + "\n")
    (PREFIX / "bin/ssh").write_text(f'#!/bin/sh\nexec /usr/bin/ssh -F {WORK}/ssh_config "$@"\n')
    (PREFIX / "bin/ssh").chmod(0o755)


def start_lab():
    run("swarmctl", "lab", "up", "--dir", lab, "--managers", "2", "--prefix", NETWORK, timeout=4 * WAIT_SECONDS)
    run(*on("n1", "sh", "-c", f"mkdir -p /run/sshd && /usr/sbin/sshd -o PidFile=none -E {WORK}/sshd.log"))
    (WORK / "image/bin").mkdir(parents=True)
    shutil.copy(shutil.which("busybox"), WORK / "image/bin")
    for name in ("sh", "sleep"):
        (WORK / "image/bin" / name).symlink_to("busybox")
    run("tar", "-C", WORK / "image", "-cf", WORK / "image.tar", ".")
    run(*admin("import", WORK / "image.tar", "shop/web:1", node="n2"))
    options = ["--name", "shop_web", "--label", "com.docker.stack.namespace=shop", "--constraint", "node.hostname==n2"]
    run(*admin("service", "create", *options, "--no-resolve-image", "shop/web:1", "sleep", "3600", node="n2"))


def main():
    global lab
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=lambda path: Path(path).resolve())
    parser.add_argument("tests", nargs="*", help="names of tests (default: all)")
    parser.add_argument("--xunit", type=Path)
    options = parser.parse_args()
    if os.getppid() != 0:
        sys.exit("users.py: run it through Tests/scripts/inside.sh, because it mounts over /etc and /run")
    tests = [{test.__name__: test for test in TESTS}[name] for name in options.tests] or TESTS
    tools = ("sshd", "ssh", "docker", "busybox", "curl", "openssl", "systemd-sysusers")
    if missing := [tool for tool in tools if not shutil.which(tool, path=ENVIRONMENT["PATH"])]:
        print(f"skipped: users: {', '.join(missing)} is missing: make test-deps")
        marks = ["<skipped/>"] * len(tests)
    else:
        install(options.programs)
        lab = run("mktemp", "-d", "/var/tmp/users-XXXXXX")
        try:
            start_lab()
            marks = [result_of(test) for test in tests]
        finally:
            attempt("swarmctl", "lab", "down", "--dir", lab)
            shutil.rmtree(lab, ignore_errors=True)
    if options.xunit:
        cases = "".join(f"<testcase>{mark}</testcase>\n" for mark in marks)
        options.xunit.write_text(f"<testsuite>\n{cases}</testsuite>\n")
    print(f"users: {marks.count('')} passed, {marks.count('<failure/>')} failed")
    return "<failure/>" in marks


def result_of(test):
    start = time.monotonic()
    try:
        # A listener that is still open presents the authority of the previous test's users.
        wait_for_closed_listeners()
        test()
    except SkipTest as reason:
        print(f"skipped: {test.__name__}: {reason}", flush=True)
        return "<skipped/>"
    except Exception:
        print(f"✘ {test.__name__} recorded an issue:\n{traceback.format_exc()}", flush=True)
        print(attempt("tail", "-n", "15", WORK / "sshd.log", *Path(lab).glob("n*/*.log")).stdout)
        attempt(*admin("user", "rm", *attempt(*admin("user", "ls", "-q")).stdout.split()))
        return "<failure/>"
    print(f"ok {test.__name__}, {time.monotonic() - start:.0f} s", flush=True)
    return ""


if sys.argv[1:2] == ["--hold"]:
    hold_connection(*sys.argv[2:])
elif sys.argv[1:2] == ["--log-in"]:
    log_in(sys.argv[2])
else:
    sys.exit(main())
