#!/usr/bin/python3 -B
"""inside.py PROGRAMS [--all]: compares what a program sees under Docker with Compose, and in a stack. Needs root.

A difference fails unless differences.md has a row for it, and so does an entry that no longer differs.
--all also prints the differences that have a row.
"""
import json
import os
import re
import shutil
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "migration"), str(HERE.parent / "databases")]

from compose_machine import BUILD, compose_machine, missing  # noqa: E402
from fetch import unpack  # noqa: E402
from machines import PREFIX, run, wait  # noqa: E402
from views import PAGE, differences, judge, normalised, read_rows  # noqa: E402

CASES = re.findall(r"CASE: ([\w-]+)", (HERE / "compose.yaml").read_text())
DAEMON = BUILD / "docker-daemon"
SWARMD = "docker -H unix:///run/swarm/swarm.sock"


def fetch_daemon():
    """Unpacks Docker 26, because 20.10 starts no privileged container on a host that lacks a capability."""
    with tempfile.TemporaryDirectory(dir=BUILD) as folder:
        root = Path(folder, "trixie").resolve()
        unpack(root, "docker.io", re.compile(r"docker\.io$"))
        (root / "usr/sbin").rename(DAEMON)


def observe(host, start, stop, client, label):
    """Runs the project, and returns what each case has seen."""
    out = host.home / "probe/out"
    shutil.rmtree(out, ignore_errors=True)
    out.mkdir()
    out.chmod(0o777)

    def await_part(part):
        for case in CASES:
            wait(f"{case} has recorded the part {part} after {start}", (out / f"{case}.{part}.json").exists)

    print(start, flush=True)
    host.sh(start, "probe")
    (out / "start").touch()
    await_part("main")
    for case in CASES:
        host.sh(f"{client} exec $({client} ps -q --filter label={label}{case}) "
                """sh -c 'exec python3 /probe.py exec "$(grep ^Sig /proc/self/status)"'""")
    await_part("health")
    host.sh(stop, "probe")
    await_part("stop")
    parts = {"main": "", "stop": "", "exec": "exec.", "health": "health."}
    return {case: normalised({prefix + name: value for part, prefix in parts.items()
                              for name, value in json.loads((out / f"{case}.{part}.json").read_text()).items()})
            for case in CASES}


def give_name_files(folder):
    """Makes the machine's resolver and host names independent of the host's."""
    for name, text in {"resolv.conf": f"nameserver {PREFIX}.254\nsearch lan.test\noptions edns0\n",
                       "hosts": "127.0.0.1 localhost\n::1 localhost\n127.0.1.1 m1\n192.0.2.9 printer\n"}.items():
        Path(folder, name).write_text(text)
        run("mount", "--bind", f"{folder}/{name}", f"/etc/{name}")


def observe_all(programs):
    """Returns Docker's view and ours, by case."""
    os.environ["PATH"] = f"{DAEMON}:{os.environ['PATH']}"
    with compose_machine(programs, images=["django:3"]) as host:
        project = shutil.copytree(HERE, host.home / "probe")
        host.sh(f"docker save django:3 | {SWARMD} load")
        # Containers inherit forwarding from the kernel's first network namespace. Docker turns it on there on a real
        # machine, but not from the namespace of a test.
        owners = [case for case in [*CASES, "peer"] if case not in ("net-host", "net-service")]
        (project / "real.yaml").write_text(
            json.dumps({"services": {name: {"sysctls": {"net.ipv4.ip_forward": 1}} for name in owners}}))
        docker = observe(host, "docker compose -f compose.yaml -f real.yaml up -d", "docker compose down", "docker",
                         "com.docker.compose.service=")
        views = {}
        for option, suffix in (("", ""), ("--edition 2027 ", ", edition")):
            stack = observe(host, f"swarmctl stack deploy {option}-c compose.yaml probe", "swarmctl stack rm probe",
                            SWARMD, "com.docker.swarm.service.name=probe_")
            views |= {case + suffix: (docker[case], stack[case]) for case in CASES}
        return views


def excused():
    """The beginnings of the entries that cannot differ on this host."""
    conditions = {
        ("cgroup.path", "mount./sys/fs/cgroup", "extra mount./sys/fs/cgroup"):
            os.path.exists("/sys/fs/cgroup/cgroup.controllers"),
        ("extra mount./sys/fs/cgroup/unified",): not os.path.exists("/sys/fs/cgroup/unified"),
        ("extra file./dev/core",): os.path.exists("/proc/kcore"),
        ("sysctl.net.ipv4.",): Path("/proc/sys/net/ipv4/ip_forward").read_text().strip() == "1",
    }
    return tuple(entry for entries, holds in conditions.items() if holds for entry in entries)


def main(programs, *options):
    if options not in ((), ("--all",)):
        sys.exit(__doc__)
    rows = read_rows((HERE.parents[2] / PAGE).read_text())
    if reason := missing():
        return print(f"skipped: {reason}")
    if os.getpid() != 1:
        if not DAEMON.exists():
            fetch_daemon()
        os.execv(f"{HERE}/../../harness/inside.sh", ["inside.sh", sys.executable, "-B", *sys.argv])
    with tempfile.TemporaryDirectory() as folder:
        give_name_files(folder)
        views = observe_all(programs)
    found = [difference for case, pair in views.items() for difference in differences(case, *pair)]
    if options:
        print(*found, sep="\n")
    if faults := judge(found, rows, excused()):
        sys.exit("\n".join(faults))
    print(f"passed: {sum(len(docker) for docker, _ in views.values())} facts of {len(views)} cases, "
          f"{len(found)} differences in {len(rows)} rows")


if __name__ == "__main__":
    main(*sys.argv[1:]) if len(sys.argv) > 1 else sys.exit(__doc__)
