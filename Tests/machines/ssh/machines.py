#!/usr/bin/python3
"""Tests `init MACHINE…`, `node add`, `node reboot` and `upgrade` on machines that have only systemd and sshd.

Run it as root through Tests/harness/inside.sh. VERBOSE=1 shows each command's output.
"""

import argparse
import contextlib
import hashlib
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
import traceback
import urllib.request
from http.client import HTTPException
from pathlib import Path
from unittest import SkipTest
from urllib.parse import urljoin

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[2]))
import mixed  # noqa: E402
import push  # noqa: E402
import release  # noqa: E402
from harness import releases  # noqa: E402
from harness.guides import Command, File, follow, read_page  # noqa: E402
from lab import COMMAND_SECONDS, NETWORK, PASSWORD, Lab, run, wait_for  # noqa: E402

WORK = Path(".build/machines").resolve()
THREE = ("root@a", "root@b", "root@c")
REQUESTS_PER_SECOND = 50
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Packages:
    """The packages of a folder of programs. They are kept until the programs or deploy/ change."""

    def __init__(self, name, programs):
        inputs = [programs / program for program in releases.PROGRAMS] + sorted(Path("deploy").rglob("*"))
        state = hashlib.sha256(str([(path.name, path.stat().st_mtime_ns) for path in inputs]).encode()).hexdigest()
        folder = WORK / name
        if not (folder / state).exists():
            shutil.rmtree(folder, ignore_errors=True)
            # Compression would take most of the time. gzip obeys its last option.
            (folder / "bin").mkdir(parents=True)
            (folder / "bin/gzip").write_text(f'#!/bin/sh\nexec {shutil.which("gzip")} "$@" -1\n')
            (folder / "bin/gzip").chmod(0o755)
            path = f"{folder}/bin:{os.environ['PATH']}"
            settings = {"FOREIGN_LIBRARIES": "1", "PACKAGE_COMPRESSION": "none", "PATH": path}
            run("deploy/package/package.sh", programs, folder, env=os.environ | settings)
            (folder / state).touch()
        self.deb, self.archive = next(folder.glob("*.deb")), next(folder.glob("*.tar.gz"))
        self.version = run(programs / "swarmctl", "--version").split()[-1]


def today():
    return Packages("today", options.programs)


def released():
    return Packages("released", releases.programs())


def has(output, *texts):
    for text in texts:
        assert text in output, f"no {text!r} in:\n{output}"


def nodes(lab):
    """Maps host names to "STATUS ROLE VERSION"."""
    template = "{{.Hostname}} {{.Status}} {{if .ManagerStatus}}manager{{else}}worker{{end}} {{.EngineVersion}}"
    lines = lab.swarmctl("node", "ls", "--format", template).splitlines()
    listed = dict(line.split(" ", 1) for line in lines)
    assert len(listed) == len(lines), f"a machine is listed twice: {lines}"
    return listed


def expect_nodes(lab, version, managers, workers=""):
    roles = dict.fromkeys(managers, "manager") | dict.fromkeys(workers, "worker")
    assert (found := nodes(lab)) == {name: f"Ready {role} {version}" for name, role in roles.items()}, found


def leader(lab):
    return re.search(r"(\w+) Leader", lab.swarmctl("node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}"))[1]


def expect_tidy(lab):
    for machine in lab.machines.values():
        script = "flock /run/swarmctl-machine.lock test ! -e /var/cache/swarmctl-package && ! pgrep -x swarmctl"
        wait_for(f"{machine.name} is tidy", lambda m=machine, s=script: m.attempt(s).returncode == 0)


def daemons(lab):
    return [machine.sh("systemctl show --property MainPID --value swarmd") for machine in lab.machines.values()]


def deploy_web(lab):
    """Builds and deploys a web server on port 8080 from the laptop."""
    folder = lab.home / "web"
    folder.mkdir()
    run("deploy/examples/web/image.sh", folder)
    (folder / "Dockerfile").write_text("FROM scratch\nADD web.tar /\n")
    (folder / "compose.yml").write_text("""
services:
  web:
    build: .
    command: [sh, -c, "echo serving; exec httpd -f -p 8080 -h /www"]
    init: true
    ports: ["8080:8080"]
    deploy: {replicas: 3}
""")
    lab.swarmctl("stack", "deploy", "-c", "web/compose.yml", "site")
    for machine in lab.machines.values():
        wait_for(f"the web server through {machine.name}", lambda machine=machine: not request(machine))


def request(machine):
    """Returns the fault, or None."""
    try:
        with HTTP.open(f"http://{machine.address}:8080/index.html", timeout=10) as answer:
            return None if answer.read() == b"hello\n" else "a wrong answer"
    except (OSError, HTTPException) as error:
        return f"{machine.name}: {error}"


class Load:
    """Sends requests through all machines in turn, each on a new connection and without a retry."""

    def __init__(self, lab):
        self.machines, self.results, self.stop = list(lab.machines.values()), [], threading.Event()
        self.thread = threading.Thread(target=self.send)

    def send(self):
        start, senders = time.monotonic(), []
        while not self.stop.wait(start + len(senders) / REQUESTS_PER_SECOND - time.monotonic()):
            machine = self.machines[len(senders) % len(self.machines)]
            senders.append(threading.Thread(target=lambda machine=machine: self.results.append(request(machine))))
            senders[-1].start()
        for sender in senders:
            sender.join()

    def __enter__(self):
        self.thread.start()

    def __exit__(self, kind, *_):
        self.stop.set()
        self.thread.join()
        lost = [result for result in self.results if result]
        print(f"# {len(self.results)} requests, {len(lost)} lost")
        assert kind or self.results and not lost, lost[:10]


def first_cluster():
    package = today()
    with Lab(options.programs, "abcd") as lab:
        start = time.monotonic()
        output = lab.swarmctl("init", "--package", package.deb, *THREE)
        print(f"# three managers in {time.monotonic() - start:.0f} s")
        has(output, "root@b: reaches the other machines' ports", '"swarm-a" is the current context')
        has(output, "root@c: traffic to and from")
        assert "SWMTKN" not in output, output
        expect_nodes(lab, package.version, "abc")

        # sudo refuses the first password, and logs each command that it runs.
        add = ["node", "add", "--package", package.archive, "--label", "note=it's $(here)", "admin@d"]
        has(lab.swarmctl(*add, stdin=f"wrong\n{PASSWORD}\n"), "sudo refused the password", "ready, as the worker d")
        expect_nodes(lab, package.version, "abc", "d")
        assert lab.swarmctl("node", "inspect", "--format", "{{.Spec.Labels.note}}", "d") == "it's $(here)\n"
        log = lab["d"].sh("journalctl --no-pager")
        assert "COMMAND=" in log and "SWMTKN" not in log and PASSWORD not in log, log

        has(lab.swarmctl("-H", "ssh://admin@d", "ps", status=4), "may not use the daemon's socket")
        lab["d"].sh("usermod -aG swarm admin")
        lab.swarmctl("-H", "ssh://admin@d", "ps")

        before = daemons(lab)
        assert "installing" not in lab.swarmctl("init", *THREE)
        assert "installing" not in lab.swarmctl("node", "add", "root@d")
        assert daemons(lab) == before
        expect_nodes(lab, package.version, "abc", "d")
        expect_tidy(lab)
        from_the_laptop(lab)
        without_the_first_manager(lab)


def without_the_first_manager(lab):
    lab["a"].sh("systemctl stop swarmd")
    has(lab.swarmctl("service", "ls"), "using the manager ssh://root@", "site_web")
    # The laptop's ssh accepts new keys, but must not for a host that swarmctl has chosen.
    known_hosts = lab.folder / "known_hosts"
    for name in "bc":
        run("ssh-keygen", "-f", known_hosts, "-R", lab[name].address)
    keys = known_hosts.read_text()
    has(lab.swarmctl("service", "ls", status=4), "ssh://root@b cannot replace", "does not trust the host's key")
    assert known_hosts.read_text() == keys


def from_the_laptop(lab):
    deploy_web(lab)
    assert lab.swarmctl("service", "logs", "site_web").count("serving") == 3
    for slot in "123":
        assert lab.swarmctl("exec", "-i", f"site_web.{slot}", "cat", stdin="echo\n") == "echo\n"
    dashboard = lab.spawn("dashboard")
    try:
        link = next(found[0] for line in dashboard.stdout if (found := re.search(r"http://\S+", line)))
        browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
        page = browser.open(link, timeout=30)
        has(browser.open(urljoin(page.url, "cluster"), timeout=30).read().decode(), "site_web")
    finally:
        dashboard.kill()
        dashboard.wait()
    output = lab.swarmctl("--context", "swarm-a", "info", "-f", "{{.Name}}", env={"DOCKER_HOST": "ssh://root@b"})
    has(output, 'context "swarm-a" is not used', "act on ssh://root@b instead", "unset DOCKER_HOST", "\nb\n")


def upgrade_under_load():
    old, new = released(), today()
    with Lab(options.programs, "abc") as lab:
        lab.swarmctl("init", "--package", old.deb, *THREE)
        # The daemon puts its rules first until the upgrade restarts it, as those before 0.7.0 did.
        setting = "SWARM_FIREWALL_ORDER"
        lab["a"].sh(f"systemctl set-environment {setting}=first && systemctl restart swarmd")
        lab["a"].sh(f"systemctl unset-environment {setting}")
        wait_for("the nodes are back", lambda: all(state.startswith("Ready") for state in nodes(lab).values()))
        deploy_web(lab)
        tasks = lab.swarmctl("service", "ps", "-q", "site_web")
        before, last = daemons(lab), leader(lab)
        chain = "chain c { type filter hook forward priority 0; policy drop; tcp dport 25 drop; }"
        lab["a"].sh(f"nft 'table ip t {{ {chain}; }}'")
        wait_for("swarmd has opened the chain", lambda: "swarm0" in lab["a"].sh("nft list table ip t"))
        plan = lab.swarmctl("upgrade", "--dry-run", new.deb)
        has(plan, "before these firewall rules: ip t c: tcp dport 25 drop")
        has(plan, f"upgrade the leader {last} from {old.version} to {new.version}\nNothing was changed")
        assert daemons(lab) == before and not list(lab.home.glob("*.backup"))
        # Without the stored logins, as on a colleague's laptop.
        shutil.rmtree(lab.home / ".docker/swarmctl-logins")
        with Load(lab):
            output = lab.swarmctl("upgrade", new.deb)
        assert re.findall(r"upgrading the (\w+)", output) == ["manager", "manager", "leader"], output
        assert re.search(r"is the last node.*only the backup.*\n.*upgrading the leader", output), output
        expect_nodes(lab, new.version, "abc")
        assert lab.swarmctl("service", "ps", "-q", "site_web") == tasks
        wait_for("the rule comes first", lambda: re.search("25 drop\n.*swarm0", lab["a"].sh("nft list table ip t")))
        has(lab.swarmctl("upgrade", new.deb), "Nothing to do")
        assert len(list(lab.home.glob("*.backup"))) == 1
        expect_tidy(lab)


def refusals():
    package = today()
    with Lab(options.programs, "abc") as lab:
        init = ["init", "--package", package.deb, *THREE]
        lab["a"].sh("nft 'add table inet t; add chain inet t c { type filter hook input priority 0; }'")
        lab["a"].sh("nft 'add rule inet t c udp dport 4789 drop'")
        lab["b"].sh("nft 'add table inet t; add chain inet t c { type filter hook input priority 0; }'")
        lab["b"].sh(f"nft 'add rule inet t c ip saddr {lab['c'].address} tcp dport 2377 drop'")
        # The machines share the kernel, and so its clock and architecture.
        lab["c"].sh("""cd /usr/local/bin; echo 'exec /usr/bin/date -d "2 hours" "$@"' >date; chmod +x date""")
        has(
            lab.swarmctl(*init, status=1),
            f"root@a: problem: port 4789/udp at {lab['a'].address} cannot be reached from root@b, root@c",
            f"root@b: problem: port 2377/tcp at {lab['b'].address} cannot be reached from root@c:",
            "ufw allow 2377/tcp",
            "root@c: problem: its clock is 2 hours ahead",
            "nothing was changed, because of 3 problems",
        )
        for name in "ab":
            lab[name].sh("nft delete table inet t")
        other = "x86_64" if os.uname().machine == "aarch64" else "aarch64"
        script = f'[ "$1" = -m ] && echo {other} || /usr/bin/uname "$@"'
        lab["c"].sh(f"cd /usr/local/bin; rm date; echo '{script}' >uname; chmod +x uname")
        has(lab.swarmctl(*init, "--force", status=1), f"root@c: problem: its architecture is {other}, but", "Name a")
        lab["c"].sh("rm /usr/local/bin/uname")
        has(lab.swarmctl(*init, "admin@a", stdin=PASSWORD + "\n", status=1), "the same machine as root@a")
        has(lab.swarmctl("init", "admin@a", status=1), "sudo needs a password")
        has(lab.swarmctl("init", "admin@a", stdin="1\n2\n3\n", status=1), "sudo refused the password")
        has(lab.swarmctl("init", "nobody@a", status=4), "the SSH login was refused")
        has(lab.swarmctl(*init, "--advertise-addr", "eth7", status=1), "it has no interface eth7")
        expect_tidy(lab)
        for machine in lab.machines.values():
            machine.sh("! command -v swarmd && test ! -e /var/lib/swarm")
        assert lab.swarmctl("context", "ls", "-q") == "default\n"

        # Two clusters, of which one has a user other than root, and other ports.
        ports = ["--listen-addr", "0.0.0.0:2400", "--data-path-port", "4800", "--advertise-addr", "eth0"]
        lab.swarmctl("init", "--package", package.deb, *ports, "admin@a", stdin=PASSWORD + "\n")
        has(lab.swarmctl("init", "--package", package.deb, "--context", "two", "root@b"), "context use two")
        has(lab.swarmctl("node", "add", "root@b", status=1), "a node of another cluster")
        lab["c"].sh("nft 'add table inet t; add chain inet t c { type filter hook input priority 0; }'")
        lab["c"].sh("nft 'add rule inet t c udp dport 4800 drop'")
        add = ["node", "add", "--package", package.deb, "root@c"]
        has(lab.swarmctl(*add, status=1), "port 4800/udp", "cannot be reached from admin@a")
        lab["c"].sh("nft delete table inet t")
        lab.swarmctl(*add)
        expect_nodes(lab, package.version, "a", "c")


def kill_and_repeat(lab, arguments, moments, stdin=""):
    """Kills the command once for each (text of a line, longest delay after it), then lets it finish."""
    chance = random.Random(f"{options.seed} {arguments[0]}")
    for text, seconds in moments:
        process = lab.spawn(*arguments, start_new_session=True)
        process.stdin.write(stdin)
        process.stdin.close()
        lines = []
        for line in process.stdout:
            lines.append(line)
            if text in line:
                time.sleep(chance.uniform(0, seconds))
                # With its ssh processes, or alone.
                (os.killpg if chance.random() < 0.5 else os.kill)(process.pid, signal.SIGKILL)
                break
        assert process.wait() in (0, -signal.SIGKILL), "".join(lines)
        print(f"# {arguments[0]}: {'killed after' if process.returncode else 'ended with'} {lines[-1].strip()}")
    lab.swarmctl(*arguments, stdin=stdin)
    expect_tidy(lab)


def killed_installations():
    package = today()
    with Lab(options.programs, "abcd") as lab:
        moments = [("sending", 1), ("installing", 2), ("creating", 0.2), ("joining", 0.1), ("joining", 0.1)]
        kill_and_repeat(lab, ["init", "--package", package.deb, *THREE], moments)
        expect_nodes(lab, package.version, "abc")
        moments = [("connected", 0.3), ("sending", 1), ("reaches", 0.01), ("installing", 2), ("joining", 0.1)]
        kill_and_repeat(lab, ["node", "add", "--role", "manager", "--package", package.deb, "root@d"], moments)
        expect_nodes(lab, package.version, "abcd")


def killed_upgrade():
    old, new = released(), today()
    with Lab(options.programs, "abcd") as lab:
        output = lab.swarmctl("init", "--autolock", "--package", old.deb, *THREE)
        key = re.search(r"SWMKEY-\S+", output)[0]
        lab.swarmctl("node", "add", "--package", old.archive, "root@d")
        deploy_web(lab)
        upgrade = ["upgrade", new.deb, new.archive]
        has(lab.swarmctl(*upgrade, status=1), "need the unlock key")
        has(lab.swarmctl(*upgrade, stdin=key[:-4] + "AAAA\n", status=1), "not the cluster's unlock key")
        has(lab.swarmctl("upgrade", new.deb, stdin=key + "\n", status=1), "installed in /usr/local/bin")
        with Load(lab):
            kill_and_repeat(lab, upgrade, [("Steps", 0.1)] + [("upgrading", 3)] * 4, stdin=key + "\n")
        expect_nodes(lab, new.version, "abc", "d")


def ways_back():
    old, new = released(), today()
    with Lab(options.programs, "abc") as lab:
        lab.swarmctl("init", "--package", old.deb, *THREE)
        lab.swarmctl("config", "create", "kept", "-", stdin="text")
        first, second = sorted(set("abc") - {leader(lab)})
        # Only the new swarmd fails to start on the second node.
        unit = f"[Service]\nExecStartPre=/bin/sh -c 'swarmctl --version | grep -q {old.version}'"
        folder = "/etc/systemd/system/swarmd.service.d"
        lab[second].sh(f'mkdir {folder} && echo "{unit}" >{folder}/fault.conf && systemctl daemon-reload')
        output = lab.swarmctl("upgrade", "--timeout", "20s", new.deb, status=2)
        has(output, f"{first} is back", f"{second} did not return", "Not touched: a", f"the package of {old.version}")
        assert nodes(lab)["a"] == f"Ready manager {old.version}"
        wait_for(f"{second} is down", lambda: nodes(lab)[second].startswith("Down"))
        has(lab.swarmctl("upgrade", "--dry-run", "--skip", second, new.deb, status=1), "without a majority")
        lab.swarmctl("upgrade", old.deb)
        expect_nodes(lab, old.version, "abc")

        lab[second].sh(f"rm -r {folder} && systemctl daemon-reload")
        lab.swarmctl("upgrade", "--backup", "last.backup", new.deb)
        has(lab.swarmctl("upgrade", old.deb, status=1), "all nodes run a later version")
        for machine in lab.machines.values():
            with open(old.deb, "rb") as file:
                run("ssh", f"root@{machine.name}", "cat >/tmp/old.deb", stdin=file, env=lab.environment)
            machine.sh("swarmctl leave --force && apt-get -qq install --allow-downgrades /tmp/old.deb")
        lab.swarmctl("restore", "--key-file", ".docker/swarmctl-backup.key", "last.backup")
        has(lab.swarmctl("config", "ls"), "kept")


def bad_day():
    old, new = released(), today()
    with Lab(options.programs, "abc") as lab:
        # a has room for the old programs only. b's /usr is read-only, as on Flatcar.
        lab["a"].sh("mount -t tmpfs -o size=300m,mode=755 small /usr/local/bin")
        lab["b"].sh("mkdir /opt && mount -o remount,bind,ro /usr")
        key = re.search(r"SWMKEY-\S+", lab.swarmctl("init", "--autolock", "--package", old.archive, "root@a"))[0]
        lab.swarmctl("node", "add", "--package", old.archive, "root@b")
        lab["b"].sh("test -x /opt/bin/swarmd && systemctl stop swarmd")
        has(lab.swarmctl("init", "--context", "two", "root@b", status=1), "its swarmd does not answer")
        lab["b"].sh("! systemctl is-active swarmd && systemctl start swarmd")
        lab["a"].sh("usermod -s /bin/bash root; echo 'echo Welcome' >.bashrc")

        def upgrade(*arguments, status=0):
            return lab.swarmctl("upgrade", *arguments, new.archive, stdin=f"{key}\n{PASSWORD}\n", status=status)

        assert "refused" not in upgrade("--dry-run", "--machine", "b=admin@b")
        lab["b"].sh("mount -t tmpfs -o size=200m small /var/cache")
        has(upgrade(status=1), "root@b: problem: /var/cache has", "nothing was changed")
        lab["b"].sh("umount --lazy /var/cache")
        files = lab["a"].sh("cksum /usr/local/bin/*")
        has(upgrade(status=2), "b is back", "No space left", "the installed files are unchanged")
        assert lab["a"].sh("cksum /usr/local/bin/*") == files
        lab["a"].sh("mount -o remount,size=1g /usr/local/bin")
        has(upgrade("--skip", "b"), "a is the last node")
        expect_nodes(lab, new.version, "a", "b")

        # c has an installation from before the upgrade.
        lab.swarmctl("init", "--context", "three", "--package", old.archive, "root@c")
        lab["c"].sh("swarmctl leave --force")
        lab.swarmctl("node", "add", "--package", new.archive, "root@c")
        expect_nodes(lab, new.version, "a", "bc")


def other_systems():
    """a has a read-only /usr. b has the versions of Ubuntu 22.04, and another apt is updating its lists."""
    package = today()
    with Lab(options.programs, "ab") as lab:
        lab["a"].sh("rm /usr/sbin/haproxy /usr/bin/restic; mkdir /opt && mount -o remount,bind,ro /usr")
        output = lab.swarmctl("init", "--package", package.archive, "root@a")
        has(output, "root@a: note: haproxy is not installed", "root@a: note: restic is not installed")
        expect_nodes(lab, package.version, "a")
        # As on a colleague's laptop, whose first command needs a second login.
        shutil.rmtree(lab.home / ".docker/swarmctl-paths")
        has(lab.swarmctl("node", "ls"), "not found", "Leader")
        expect_nodes(lab, package.version, "a")

        for path, text in (("sbin/haproxy", "HAProxy version 2.4.24-0ubuntu0"), ("bin/restic", "restic 0.12.1")):
            lab["b"].sh(f"cd /usr/local; printf '#!/bin/sh\\necho {text}' >{path}; chmod +x {path}")
        lab["b"].sh("""echo 'APT::Update::Pre-Invoke {"touch /run/updated";};' >/etc/apt/apt.conf.d/mark""")
        hold = 'import fcntl, os, time; fcntl.lockf(os.open("/var/lib/apt/lists/lock", os.O_CREAT | os.O_RDWR), 2)'
        lab["b"].sh(f"systemd-run --unit holder /usr/bin/python3 -c '{hold}; time.sleep({COMMAND_SECONDS})'")
        wait_for("the lists are locked", lambda: lab["b"].attempt("apt-get update").returncode)
        lab["b"].sh("rm -f /run/updated")
        adding = lab.spawn("node", "add", "--package", package.deb, "root@b")
        wait_for("apt waits", lambda: lab["b"].attempt("grep lock /var/cache/swarmctl-package/apt-errors").stdout)
        lab["b"].sh("test ! -e /run/updated && systemctl stop holder")
        output = adding.communicate(timeout=COMMAND_SECONDS)[0]
        has(output, "haproxy has the version 2.4", "ppa:", "restic has the version 0.12", "ready, as the worker b")
        lab["b"].sh("test -e /run/updated")


def lost_managers():
    with Lab(options.programs, "abc") as lab:
        push.init_with_logins(lab, today())
        run("ip", "link", "set", "p-a", "down")
        has(lab.swarmctl("config", "create", "kept", "-", stdin="text"), "using the manager")
        run("ip", "link", "set", "p-a", "up")
        wait_for("a is back", lambda: "using the manager" not in lab.swarmctl("node", "ls"))

        # The key is also root's, whose logins are stored.
        lab.swarmctl("user", "add", "ada", "--view", "*", "--ssh-key", lab.folder / "key.pub")
        lab.swarmctl("context", "create", "ada", "--host", "ssh://swarm-git@a")
        has(lab.swarmctl("--context", "ada", "whoami"), "ada: view")
        lab.swarmctl("node", "demote", "a")
        wait_for("a is a worker", lambda: "not a working manager" in lab.swarmctl("node", "ls"))
        has(lab.swarmctl("--context", "ada", "whoami"), "using the manager ssh://swarm-git@", "ada: view")

        # A worker still serves what it has itself.
        run("deploy/examples/web/image.sh", lab.home)
        lab.swarmctl("import", "web.tar", "box:1")
        lab.swarmctl("run", "-d", "--name", "plain", "box:1", "sleep", "999")
        assert lab.swarmctl("exec", "plain", "echo", "here") == "here\n"
        assert "using the manager" not in lab.swarmctl("network", "ls")


def converse(lab, arguments, answers):
    """Runs swarmctl on a terminal, and answers each (prompt, line) in turn. Returns its status and the screen."""
    terminal, other = os.openpty()
    command = ["timeout", "--foreground", str(COMMAND_SECONDS), "swarmctl", *arguments]
    process = subprocess.Popen(command, env=lab.environment, cwd=lab.home, stdin=other, stdout=other, stderr=other)
    os.close(other)
    screen, answers = "", list(answers)
    # The terminal reports its end as an error.
    with contextlib.suppress(OSError), open(terminal, "r+b", buffering=0) as file:
        while piece := file.read(4096):
            screen += piece.decode()
            if answers and answers[0][0] in screen:
                file.write(answers.pop(0)[1].encode() + b"\n")
    assert not answers, screen
    return process.wait(), screen


def on_a_terminal():
    old, new = released(), today()
    with Lab(options.programs, "a") as lab:
        lab.swarmctl("init", "--package", old.archive, "root@a")
        upgrade = ["upgrade", "--machine", "a=admin@a", new.archive]
        for answer, expected, version in (("n", 1, old.version), ("y", 0, new.version)):
            status, screen = converse(lab, upgrade, [("Password for sudo on admin@a", PASSWORD), ("[y/N]", answer)])
            assert status == expected and PASSWORD not in screen, screen
            expect_nodes(lab, version, "a")


def own_package():
    """A swarmctl that was installed from a package, or from an archive, passes its installation on."""
    package = today()
    with Lab(options.programs, "abcd") as lab:
        key = (lab.folder / "key").read_text()
        for source, target, file in (("a", "b", package.deb), ("c", "d", package.archive)):
            lab.swarmctl("init", "--package", file, f"root@{source}")
            lab[source].sh(f"umask 077; cd .ssh; echo '{key}' >id_ed25519; echo StrictHostKeyChecking no >config")
            has(lab[source].sh(f"swarmctl node add root@{lab[target].address}"), f"ready, as the worker {target}")
        assert lab["b"].sh("dpkg --verify swarmd") == ""
        lab["d"].sh("test -x /usr/local/bin/swarmd")


def tutorial():
    with Lab(options.programs, "abcd") as lab:
        (lab.home / "swarmd.deb").symlink_to(today().deb)
        steps = read_page("docs/start/tutorial.md", [("192.0.2.", f"{NETWORK}.")])
        # The lab has no registry, so the base image is put on the node that builds.
        run("deploy/examples/web/image.sh", lab.home)
        first_file = next(index for index, step in enumerate(steps) if isinstance(step, File))
        steps.insert(first_file, Command("swarmctl import web.tar busybox:stable"))
        follow(steps, lab.home, lab.environment, COMMAND_SECONDS)


def git_push():
    with Lab(options.programs, "ab") as lab:
        push.pushes(lab, today())


def twenty_pushes():
    with Lab(options.programs, "abc") as lab:
        push.twenty_pushes(lab, today(), options.seed, leader)


def push_speed():
    with Lab(options.programs, "a") as lab:
        push.push_speed(lab, today())


def signed_release():
    if not shutil.which("docker") or not shutil.which("gpg"):
        raise SkipTest("docker or gpg is missing: make package-deps bench-deps")
    with Lab(options.programs, "ab") as lab:
        release.publish(lab, options.programs)
        release.changed_files(lab["a"])
        release.bad_day(lab["a"])
        release.installations(lab["a"], lab["b"])
        release.client_image(lab["a"], lab["b"])


def two_architectures():
    if os.uname().machine != "x86_64":
        raise SkipTest("only x86-64 can pose as i686")
    with Lab(options.programs, "ab") as lab:
        mixed.reported_architecture(lab, today().deb)


def mixed_cluster():
    packages = [today().deb, Path(f".build/packages/swarmd_{today().version}_arm64.deb").resolve()]
    assert packages[1].exists() and (mixed.FILES / "disk").exists(), "package or disk is missing: make test-arm64"
    lab = Lab(options.programs, "a")
    lab.machines["pi"] = mixed.EmulatedMachine(lab, "pi", 12)
    with lab:
        mixed.through_ssh(lab, packages)
        mixed.client_image(lab)
        mixed.upgrade(lab, packages)
        mixed.readme_commands(lab)


# Takes the place of `systemctl reboot` in a lab's machine, which also lacks the capability to reboot anything.
REBOOT = """cat >/usr/local/sbin/systemctl <<'END'
#!/bin/sh
[ "$1" = reboot ] || exec /usr/bin/systemctl "$@"
exec systemd-run --quiet sh -c 'echo >>/root/boots; systemctl stop lab-sshd swarm-containers swarmd
    rm /run/swarmctl-*; [ -e /root/broken ] || systemctl start lab-sshd swarm-containers'
END
chmod +x /usr/local/sbin/systemctl; touch /root/boots"""


def reboots():
    with Lab(options.programs, "ab") as lab:
        for machine in lab.machines.values():
            assert "sys_boot" not in machine.sh("setpriv --dump | grep 'bounding set'")
            machine.sh(REBOOT)

        def boots(names="ab"):
            return [int(lab[name].sh("wc -l </root/boots")) for name in names]

        lab.swarmctl("init", "--package", today().deb, "--managers=1", "root@a", "root@b")
        deploy_web(lab)
        image = lab.swarmctl("service", "inspect", "-f", "{{.Spec.TaskTemplate.ContainerSpec.Image}}", "site_web")
        pinned = ["--name=db", "--init", "--constraint=node.hostname==b", "--mount=src=db,dst=/data"]
        lab.swarmctl("service", "create", *pinned, image.strip(), "sleep", "9999")
        output = lab.swarmctl("node", "reboot", "--all", "--dry-run")
        has(output, "worker b\n    db is down until b is back\n  reboot the leader a: no service is down")
        has(lab.swarmctl("node", "reboot", "--machine=b=root@a", "b", status=1), "is not the node b")
        lab.swarmctl("node", "update", "--availability=pause", "a")
        lab.swarmctl("service", "create", "--name=bot", "--init", image.strip(), "sleep", "9999")
        lab.swarmctl("node", "update", "--availability=active", "a")
        has(lab.swarmctl("node", "reboot", "--all", "--dry-run"), "leader a\n    bot is down again")
        assert boots() == [0, 0]

        key = re.search(r"SWMKEY-\S+", lab.swarmctl("update", "--autolock=true"))[0]
        output = lab.swarmctl("node", "reboot", "--all", "--machine=b=admin@b", stdin=f"{key}\n{PASSWORD}\n")
        has(output, "b is back", "a is back", "The reboot is complete.")
        assert boots() == [1, 1]
        places = lab.swarmctl("service", "ps", "-f", "desired-state=running", "--format={{.Node}}", "site_web")
        assert set(places.split()) == {"a", "b"}, places
        lab.swarmctl("update", "--autolock=false")

        lab["b"].sh("touch /root/broken")
        load = Load(lab)
        load.machines = [lab["a"]]
        with load:
            output = lab.swarmctl("node", "reboot", "--all", "--timeout=20s", status=2)
        has(output, "b did not return", "continue: swarmctl node reboot a")
        assert boots("a") == [1]
        has(lab.swarmctl("node", "reboot", "a"), "site_web is down until a is back", "The reboot is complete.")


QUICK = [first_cluster, upgrade_under_load, git_push]
LONG = [refusals, killed_installations, killed_upgrade, ways_back, bad_day, on_a_terminal, own_package]
LONG += [reboots, twenty_pushes, other_systems, lost_managers, two_architectures]
# These run only by name.
OTHERS = [push_speed, tutorial, signed_release, mixed_cluster]


def main():
    missing = [tool for tool in ("/lib/systemd/systemd", "sshd", "ssh", "sudo", "apt-get") if not shutil.which(tool)]
    if os.getppid() != 0:
        sys.exit("machines.py: run it through Tests/harness/inside.sh, because it makes links and mounts")
    # The names of the network namespaces, and no socket of this machine's own swarmd.
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    groups = {"quick": QUICK, "long": LONG} | {test.__name__: [test] for test in QUICK + LONG + OTHERS}
    marks = []
    for test in (test for name in options.tests for test in groups[name]):
        start = time.monotonic()
        try:
            if missing:
                raise SkipTest(f"{', '.join(missing)} is missing: make test-deps")
            test()
            print(f"ok {test.__name__}, {time.monotonic() - start:.0f} s")
            marks.append("")
        except SkipTest as reason:
            print(f"skipped: {test.__name__}: {reason}")
            marks.append("<skipped/>")
        except Exception:
            print(f"✘ {test.__name__}, seed {options.seed}, recorded an issue:\n{traceback.format_exc()}")
            marks.append("<failure/>")
    if options.xunit:
        cases = "".join(f"<testcase>{mark}</testcase>\n" for mark in marks)
        options.xunit.write_text(f"<testsuite>\n{cases}</testsuite>\n")
    print(f"machines: {marks.count('')} passed, {marks.count('<failure/>')} failed")
    return "<failure/>" in marks


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("programs", type=lambda path: Path(path).resolve())
names = [test.__name__ for test in QUICK + LONG + OTHERS]
parser.add_argument("tests", nargs="+", choices=["quick", "long"] + names)
parser.add_argument("--seed", default="1", help="of the moments at which commands are killed")
parser.add_argument("--xunit", type=Path)
options = parser.parse_args()
sys.stdout.reconfigure(line_buffering=True)
sys.exit(main())
