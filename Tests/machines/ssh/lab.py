"""Machines with systemd and sshd, and nothing of swarmd, on a bridge. Needs root, in the namespaces of inside.sh."""

import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
NETWORK = "10.67.0"
# Of the user `admin`, for sudo.
PASSWORD = " it's secret"
WAIT_SECONDS = 90
COMMAND_SECONDS = 400


def run(*command, **options):
    result = subprocess.run([str(word) for word in command], capture_output=True, text=True, **options)
    assert result.returncode == 0, f"{command}: status {result.returncode}\n{result.stdout}{result.stderr}"
    return result.stdout


def wait_for(what, condition):
    deadline = time.monotonic() + WAIT_SECONDS
    while not (value := condition()):
        assert time.monotonic() < deadline, f"not within {WAIT_SECONDS} s: {what}"
        time.sleep(0.1)
    return value


def own_cgroups():
    """The folders of this process's cgroups, one in each hierarchy."""
    paths = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    mounts = run("findmnt", "-n", "--raw", "--types", "cgroup,cgroup2", "--output", "TARGET,FSTYPE,FS-OPTIONS")
    for target, kind, options in (line.split() for line in mounts.splitlines() if line.startswith("/sys/fs/cgroup")):
        names = "" if kind == "cgroup2" else next(key for key in paths if key.split(",")[0] in options.split(","))
        # Below a cgroup of version 2 with processes, no controller is available.
        yield Path(target) if kind == "cgroup2" else Path(target + paths[names])


class Machine:
    def __init__(self, lab, name, number):
        self.lab, self.name, self.address = lab, name, f"{NETWORK}.{number}"
        self.cgroups = [parent / f"swarm-lab-{lab.folder.name}-{name}" for parent in own_cgroups()]
        self.process = None

    def boot(self):
        name = self.name
        run("ip", "netns", "add", name)
        run("ip", "link", "add", f"p-{name}", "type", "veth", "peer", "name", "eth0", "netns", name)
        run("ip", "link", "set", f"p-{name}", "master", "lab0", "up")
        run("ip", "-n", name, "address", "add", f"{self.address}/24", "dev", "eth0")
        for link in ("lo", "eth0"):
            run("ip", "-n", name, "link", "set", link, "up")
        run("ip", "-n", name, "route", "add", "default", "via", f"{NETWORK}.1")
        for cgroup in self.cgroups:
            cgroup.mkdir()
            for setting in ("cpuset.cpus", "cpuset.mems"):
                if (cgroup / "tasks").exists() and (cgroup / setting).exists():
                    (cgroup / setting).write_text((cgroup.parent / setting).read_text())

        def enter_cgroups():
            for cgroup in self.cgroups:
                (cgroup / "cgroup.procs").write_text("0")

        namespaces = "--mount --uts --ipc --cgroup --pid --fork --kill-child".split()
        key = (self.lab.folder / "key.pub").read_text().strip()
        with open(self.lab.folder / f"{name}.log", "w") as log:
            self.process = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{name}", "unshare", *namespaces]
                + [HERE / "boot.sh", self.lab.folder / name, name, key],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                preexec_fn=enter_cgroups,
            )

    def answers(self):
        assert self.process.poll() is None, (self.lab.folder / f"{self.name}.log").read_text()
        return self.attempt("true").returncode == 0

    def attempt(self, script):
        command = ["ssh", f"root@{self.name}", script]
        return subprocess.run(
            command, env=self.lab.environment, stdin=subprocess.DEVNULL, capture_output=True, text=True
        )

    def sh(self, script):
        result = self.attempt(script)
        assert result.returncode == 0, f"{self.name}: {script}\n{result.stdout}{result.stderr}"
        return result.stdout.strip()

    def destroy(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        for cgroup in self.cgroups:
            wait_for(f"{cgroup} is empty", lambda cgroup=cgroup: remove_cgroup(cgroup))
        subprocess.run(["ip", "link", "delete", f"p-{self.name}"], capture_output=True)
        subprocess.run(["ip", "netns", "delete", self.name], capture_output=True)


def remove_cgroup(path):
    try:
        for folder, _, _ in os.walk(path, topdown=False):
            os.rmdir(folder)
    except OSError:
        return False
    return True


class Lab:
    """The machines, and a laptop: a home folder, and an ssh that knows the machines by name."""

    def __init__(self, programs, names):
        self.folder = Path(tempfile.mkdtemp(prefix="machines-", dir="/var/tmp"))
        self.home = self.folder / "home"
        self.machines = {name: Machine(self, name, 11 + index) for index, name in enumerate(names)}
        self.environment = {"HOME": str(self.home), "PATH": f"{self.home}/bin:{programs}:/usr/sbin:/usr/bin:/sbin:/bin"}

    def __getitem__(self, name):
        return self.machines[name]

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def start(self):
        run("ip", "link", "add", "lab0", "type", "bridge", "forward_delay", "0")
        run("ip", "address", "add", f"{NETWORK}.1/24", "dev", "lab0")
        run("ip", "link", "set", "lab0", "up")
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.folder / "key")
        settings = [f"Host {name}\nHostName {machine.address}" for name, machine in self.machines.items()]
        settings += ["Host *", f"IdentityFile {self.folder}/key", f"UserKnownHostsFile {self.folder}/known_hosts"]
        settings += ["StrictHostKeyChecking accept-new", "LogLevel ERROR", "BatchMode yes"]
        # The default key exchange takes ten times the processor time.
        settings += ["KexAlgorithms curve25519-sha256"]
        (self.folder / "ssh_config").write_text("\n".join(settings) + "\n")
        (self.home / "bin").mkdir(parents=True)
        (self.home / "bin/ssh").write_text(f'#!/bin/sh\nexec /usr/bin/ssh -F {self.folder}/ssh_config "$@"\n')
        (self.home / "bin/ssh").chmod(0o755)
        for machine in self.machines.values():
            machine.boot()
        for machine in self.machines.values():
            wait_for(f"sshd of {machine.name}", machine.answers)

    def __exit__(self, *_):
        for machine in self.machines.values():
            machine.destroy()
        subprocess.run(["ip", "link", "delete", "lab0"], capture_output=True)
        shutil.rmtree(self.folder)

    def spawn(self, *arguments, **options):
        """Starts swarmctl on the laptop, with its errors in its output."""
        return subprocess.Popen(
            ["swarmctl", *map(str, arguments)],
            env=self.environment | options.pop("env", {}),
            cwd=self.home,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            **options,
        )

    def swarmctl(self, *arguments, status=0, stdin="", **options):
        process = self.spawn(*arguments, **options)
        try:
            output = process.communicate(stdin, timeout=COMMAND_SECONDS)[0]
        except subprocess.TimeoutExpired as error:
            printed = (error.output or b"").decode(errors="replace")
            raise AssertionError(f"swarmctl {arguments} has not ended after {COMMAND_SECONDS} s:\n{printed}") from None
        finally:
            process.kill()
        if os.environ.get("VERBOSE"):
            print(f"$ swarmctl {' '.join(map(str, arguments))}\n{output}", flush=True)
        assert process.returncode == status, f"swarmctl {arguments}: status {process.returncode}\n{output}"
        return output
