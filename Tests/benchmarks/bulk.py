"""Rows of other benchmarks about many small things: the lines of a log, the files of a volume, a stack's services."""

import os
import random
import resource
import subprocess
import tempfile
import time
from pathlib import Path

from cluster import median, setting, status_kb, table
from volumes import MANAGER, Fault, run, wait

LINES = setting("LINES", 500_000, 5_000)
FILES = setting("FILES", 100_000, 500)
ROUNDS = setting("ROUNDS", 3, 1)
LINE = "192.0.2.1 - - [01/Jan/2027:01:00:00 +0000] GET /items/12345 HTTP/1.1 200 512 client/1.0"
STEP_SECONDS = 1800
STALL_SECONDS = 5


def processor_seconds(daemons):
    """The time of the daemons, of their ended children, and of this program's ended children."""
    fields = [Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split() for pid in daemons]
    ticks = sum(int(count) for each in fields for count in each[11:15])
    own = resource.getrusage(resource.RUSAGE_CHILDREN)
    return own.ru_utime + own.ru_stime + ticks / os.sysconf("SC_CLK_TCK")


def cost(command, daemons=(), lines=None, status=0):
    """Returns a command's seconds, and the processor seconds of the command and the daemons."""
    began, before = time.monotonic(), processor_seconds(daemons)
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=STEP_SECONDS)
    result = time.monotonic() - began, processor_seconds(daemons) - before
    if done.returncode != status or lines not in (None, done.stdout.count(b"\n")):
        raise Fault(f"{command}: exit code {done.returncode}, {len(done.stdout)} bytes: {done.stderr[-500:]!r}")
    return result


def report(samples):
    """Prints the medians, each also as a multiple of the first row's. Returns the figures."""
    medians = {name: [median(part) for part in zip(*costs, strict=True)] for name, costs in samples.items()}
    first = next(iter(medians.values()))
    table([("", "seconds", "processor seconds")] + [
        (name, *(f"{value:.2f} ({value / base:.2f} times)" for value, base in zip(row, first, strict=True)))
        for name, row in medians.items()])
    return {name: {"s": round(row[0], 2), "processor_s": round(row[1], 2)} for name, row in medians.items()}


def measure_logs(lab):
    """Reads logs of LINES lines at n1, from a task on n1 and one on n2."""
    host, daemons = f"--host=unix://{lab.folder}/n1/swarm.sock", [lab.daemon(node) for node in lab.nodes]
    for name, node in (("near", "n1"), ("far", "n2")):
        lab.on(
            "n1", "service", "create", "--no-resolve-image", "--init", f"--name={name}",
            f"--label=com.docker.stack.namespace={name}", f"--constraint=node.hostname=={node}",
            "--log-driver=json-file", "--log-opt=max-size=1g", "box:1",
            "sh", "-c", f"yes '{LINE}' | head -n {LINES}; touch /done; exec sleep 1000000")
        lab.on("n1", "exec", f"{name}.1", "sh", "-c", "until [ -e /done ]; do sleep 1; done")
    commands = {
        "docker logs": ["docker", host, "logs", run("docker", host, "ps", "--quiet").strip()],
        "service logs": [lab.swarmctl, host, "service", "logs", "near"],
        "service logs, from another node": [lab.swarmctl, host, "service", "logs", "far"],
        "stack logs": [lab.swarmctl, host, "stack", "logs", "near"],
    }
    samples = {name: [] for name in commands}
    for _ in range(ROUNDS):
        for name, command in commands.items():
            samples[name].append(cost(command, daemons, lines=LINES))
    figures = report(samples)
    before = sum(status_kb(pid, "VmRSS") for pid in daemons)
    with subprocess.Popen(commands["service logs, from another node"], stdout=subprocess.PIPE) as reader:
        time.sleep(STALL_SECONDS)
        grown = (sum(status_kb(pid, "VmRSS") for pid in daemons) - before) / 1024
        own = status_kb(reader.pid, "RssAnon") / 1024
        reader.kill()
    print(f"with a reader that has stalled, both daemons grow by {grown:.1f} MB, and swarmctl has {own:.1f} MB")
    return figures | {"stalled_daemons_mb": round(grown, 1), "stalled_client_mb": round(own, 1)}


def measure_files(lab):
    """Backs up and copies a volume of FILES small files that a container uses. Needs RESTIC_PASSWORD."""
    # The files are copied into a second volume, because ext4 without a journal creates files slowly after removals.
    mounts = ("--volume=small:/data", "--volume=again:/again")
    lab.on(MANAGER, "run", "--detach", "--init", "--name=small", *mounts, "box:1", "sleep", "1000000")
    data, chance = Path(lab.data(MANAGER, "small")), random.Random(1)
    for number in range(FILES):
        folder = data / "files" / str(number // 100)
        folder.mkdir(parents=True, exist_ok=True)
        (folder / str(number)).write_bytes(chance.randbytes(chance.randrange(100, 4000)))
    wait("the managers know the volume", lambda: "small" in lab.on(MANAGER, "volume", "ls", "--cluster"))
    work = Path(tempfile.mkdtemp(dir=lab.work))
    restic = ["restic", "--quiet", f"--repo={work}/restic", f"--cache-dir={work}/cache"]
    run(*restic, "init")
    for name in ("backups", "tar"):
        (work / name).mkdir()
    lab.on(MANAGER, "volume", "repository", "add", f"{work}/backups")

    def timed(*command):
        run("sync", "--file-system", lab.work, timeout=STEP_SECONDS)
        return [cost([*lab.entering(MANAGER), *command], [lab.daemon(MANAGER)])]

    figures = report({
        "tar -c | tar -x": timed("sh", "-c", 'tar -C "$0" -c files | tar -C "$1" -x', data, work / "tar"),
        "cp from the container": timed("swarmctl", "cp", "small:/data/files", work / "copy"),
        "cp into the container": timed("swarmctl", "cp", work / "copy", "small:/again/files"),
    })
    return figures | report({
        "restic backup": timed(*restic, "backup", data),
        "volume backup": timed("swarmctl", "volume", "backup", f"--to={work}/backups", "small"),
    })


def measure_stack_files(swarmctl):
    """Reads compose files below and above the limits."""
    def services(count):
        return "services:\n" + "".join(f"  s{number}: {{image: box, environment: [A=b]}}\n" for number in range(count))

    nested = "services:\n  a:\n    image: " + "${A:-" * 500_000 + "}" * 500_000
    files = {
        "stack config, 200 services": (services(200), 0),
        "stack config, 2,000 services": (services(2_000), 0),
        "refused: 50,000 services": (services(50_000), 1),
        "refused: 500,000 nested variables": (nested, 1),
    }
    samples = {}
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "compose.yml")
        for name, (text, status) in files.items():
            path.write_text(text)
            samples[name] = [cost([swarmctl, "stack", "config", "-c", path], status=status) for _ in range(ROUNDS)]
    return report(samples)
