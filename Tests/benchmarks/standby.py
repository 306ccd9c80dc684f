#!/usr/bin/env python3
"""standby.py PROGRAMS: checks what PostgreSQL with a standby copy loses when its node is lost.

A lab of one manager and three workers, on a disk (FOLDER, /var/tmp), runs the host's PostgreSQL 15 with `x-standby` of
INTERVAL (5) seconds. pgbench, with SCALE (10) and CLIENTS (4), runs for SECONDS_MEASURED (30) without the copy and with
it. Then the database's node is lost LOSSES (20) times, at moments that SEED (1) determines, while pgbench runs and
another client inserts numbered rows. In turns, it loses power, is cut off, and loses power after the only manager has
been away for OUTAGE_SECONDS (45). Exits with 1 if:

- the database stops while the manager is away, unless it is a release's,
- the old task ends after the new one has started,
- the database does not answer on another node,
- a row is missing that was confirmed before the time of the data with which the task continues,
- that time is more than INTERVAL and REFRESH_SECONDS (10) before the loss,
- pgbench's balances differ,
- or the old node does not keep its volume aside unchanged, or no new standby copy is made.
"""
import contextlib
import datetime
import glob
import io
import json
import os
import random
import re
import secrets
import subprocess
import sys
import tarfile
import threading
import time

from baseline import in_sequence
from cluster import Diary, add_libraries, median, setting, table
from volumes import MANAGER, STEP_SECONDS, Fault, files, lab_on_disk, require, run, wait

LOSSES = setting("LOSSES", 20, 1)
INTERVAL = setting("INTERVAL", 5, 5)
REFRESH_SECONDS = setting("REFRESH_SECONDS", 10.0, 10)
SCALE = setting("SCALE", 10, 1)
CLIENTS = setting("CLIENTS", 4, 2)
SECONDS_MEASURED = setting("SECONDS_MEASURED", 30, 6)
SEED = setting("SEED", 1, 1)
OUTAGE_SECONDS = setting("OUTAGE_SECONDS", 45, 45)
KINDS = ("power", "partition", "majority")
BIN = "/usr/lib/postgresql/15/bin"
STACK, SERVICE, VOLUME = "bank", "bank_db", "bank_data"
USER_ID, PORT = 70, 5432
# The volume, its copy, the one kept aside, and a refresh's journal; each with up to 1 GB of write-ahead log.
NEEDED_BYTES = 4 * (SCALE * 20e6 + 1.2e9)
ROW_PAUSE_SECONDS = 0.01
PSQL = [f"{BIN}/psql", "--no-psqlrc", "--no-align", "--tuples-only", "--set=ON_ERROR_STOP=1"]
# Without --no-vacuum, pgbench empties the history.
PGBENCH = [f"{BIN}/pgbench", "--no-vacuum", f"--client={CLIENTS}"]
START = f"""set -e
if [ ! -e /data/pg ]; then
    echo "$PASSWORD" >/data/password
    {BIN}/initdb --pgdata=/data/pg --locale=C --auth=scram-sha-256 --pwfile=/data/password
    echo 'host all all all scram-sha-256' >>/data/pg/pg_hba.conf
fi
exec {BIN}/postgres -D /data/pg -c listen_addresses='*' -c unix_socket_directories=
"""
# Runs on the node, whose API tells pids of the lab's namespace. The parent is the container's supervisor. With cgroup v1,
# a process that a refresh has frozen dies only once it is thawed.
KILL = """set -e
parent=$(awk '/^PPid:/ { print $2 }' /proc/$1/status)
freezer=$(awk -F : '$2 == "freezer" { print $3 }' /proc/$1/cgroup)
processes=$([ -z "$freezer" ] || cat "/sys/fs/cgroup/freezer$freezer/cgroup.procs")
kill -KILL "$parent" "$1"
[ -n "$freezer" ] || exit 0
kill -KILL $processes 2>/dev/null || true
echo THAWED >"/sys/fs/cgroup/freezer$freezer/freezer.state"
"""


def add_database(archive):
    """Adds PostgreSQL's user, its folder and the script that starts it to the lab's image."""
    with tarfile.open(archive, "a") as image:
        add_libraries(image)
        folder = tarfile.TarInfo("data")
        folder.type, folder.mode, folder.uid, folder.gid = tarfile.DIRTYPE, 0o700, USER_ID, USER_ID
        image.addfile(folder)
        for name, text in [("etc/passwd", f"postgres:x:{USER_ID}:{USER_ID}::/data:/bin/sh\n"), ("start.sh", START)]:
            file = tarfile.TarInfo(name)
            file.size = len(text)
            image.addfile(file, io.BytesIO(text.encode()))


def deploy(lab, volume):
    """`volume` has the keys of the stack's volume."""
    path = f"{lab.work}/stack.yml"
    with open(path, "w") as file:
        file.write(f"""services:
  db:
    image: box:1
    command: [/bin/sh, /start.sh]
    user: postgres
    stop_signal: SIGINT
    environment: {{PASSWORD: '{os.environ["PGPASSWORD"]}'}}
    ports: ['{PORT}:{PORT}']
    volumes: ['data:/data', '/usr:/usr:ro']
    deploy: {{placement: {{constraints: [node.role==worker]}}}}
volumes:
  data: {{{volume}}}
""")
    lab.on(MANAGER, "stack", "deploy", "--quiet", "--resolve-image", "never", "-c", path, STACK)
    wait("the database answers", answers)


def query(statement):
    return run(*PSQL, "--command", statement).split()


def answers():
    return subprocess.run([*PSQL, "--command", "SELECT 1"], capture_output=True, timeout=STEP_SECONDS).returncode == 0


def seconds_of(rfc3339):
    return datetime.datetime.fromisoformat(rfc3339).timestamp()


def wait_copy(lab, since):
    """Waits for a standby copy that shows a moment after `since`."""
    def is_fresh():
        copy = lab.transfer(VOLUME)
        return copy and copy["Phase"] == "standby" and copy.get("DataTime") and seconds_of(copy["DataTime"]) > since
    wait("there is a fresh standby copy", is_fresh, STEP_SECONDS + INTERVAL, interval=0.25)


def measure_pgbench(lab, name):
    """Returns the transactions a second, and the longest latency in milliseconds."""
    query("CHECKPOINT")
    prefix = f"{lab.work}/pgbench-{name}"
    said = run(*PGBENCH, f"--time={SECONDS_MEASURED}", "--log", f"--log-prefix={prefix}", timeout=SECONDS_MEASURED + STEP_SECONDS)
    with open(glob.glob(f"{prefix}.*")[0]) as log:
        longest = max(int(line.split()[2]) for line in log)
    return {"tps": round(float(re.search(r"^tps = ([\d.]+)", said, re.M)[1])), "longest_ms": round(longest / 1000)}


class Rows:
    """A client that inserts numbered rows. `confirmed` maps a row's number to the time of its confirmation."""

    def __init__(self):
        self.confirmed, self.last = {}, 0
        query("CREATE TABLE numbered (number bigint PRIMARY KEY, written timestamptz DEFAULT clock_timestamp())")

    def insert(self, psql):
        """Inserts rows until psql ends."""
        with contextlib.suppress(BrokenPipeError):
            while True:
                self.last += 1
                psql.stdin.write(f"INSERT INTO numbered VALUES ({self.last});\n".encode())
                if psql.stdout.readline() != b"INSERT 0 1\n":
                    return
                self.confirmed[self.last] = time.time()
                time.sleep(ROW_PAUSE_SECONDS)

    def check(self, data_time):
        """Returns the number of rows that were lost, and forgets them."""
        present = set(map(int, query("SELECT number FROM numbered")))
        lost = sorted(set(self.confirmed) - present)
        if lost and self.confirmed[lost[0]] < data_time:
            raise Fault(f"row {lost[0]} is missing, though it was confirmed {data_time - self.confirmed[lost[0]]:.3f} s before "
                        f"the time of the data; {len(lost)} rows are missing in all")
        if lost and max(present, default=0) > lost[0]:
            raise Fault(f"row {lost[0]} is missing, but the later row {max(present)} is there")
        for number in lost:
            del self.confirmed[number]
        return len(lost)


@contextlib.contextmanager
def load(rows):
    """Runs pgbench and the rows' client. Yields a function that tells whether both still run."""
    pgbench = subprocess.Popen([*PGBENCH, "--time=86400"], stdout=subprocess.DEVNULL)
    psql = subprocess.Popen(PSQL, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
    client = threading.Thread(target=rows.insert, args=[psql])
    client.start()
    try:
        yield lambda: pgbench.poll() is None and client.is_alive()
    finally:
        # Connections to a node without power hang.
        for process in (pgbench, psql):
            process.kill()
            process.wait()
        client.join()


def cut_power(lab, node):
    """Returns the time of the loss."""
    pids = [lab.get(f"/containers/{found['Id']}/json", node)["State"]["Pid"] for found in lab.get("/containers/json", node)]
    if not pids or min(pids) <= 1:
        raise Fault(f"{node} does not run the database: its containers have the pids {pids}")
    # First, so that nothing learns of the processes' end.
    lab.command("partition", node)
    lost_at = time.time()
    lab.command("kill", node)
    for pid in pids:
        run(*lab.entering(node), "sh", "-c", KILL, "sh", str(pid))
    return lost_at


def cut_off(lab, node):
    """Returns the time of the loss, and starts to watch the old task: the list gets the last time at which it ran."""
    lab.command("partition", node)
    seen = [time.time()]

    def watch():
        while (now := time.time()) and lab.get("/containers/json", node):
            seen[0] = now
            time.sleep(0.1)
    lost_at = seen[0]
    threading.Thread(target=watch, daemon=True).start()
    return lost_at, seen


def outlives_manager(lab):
    """Returns whether the database's task ran on, and confirmed writes, while there was no manager."""
    task = wait("the database runs", lambda: lab.task(SERVICE))
    lab.command("kill", MANAGER)
    time.sleep(OUTAGE_SECONDS)
    write = [*PSQL, "--host", lab.address(task["Node"]), "--command", "UPDATE pgbench_branches SET bbalance = bbalance"]
    has_written = subprocess.run(write, capture_output=True, timeout=STEP_SECONDS).returncode == 0
    lab.command("start", MANAGER)
    lab.wait_ready()
    wait_copy(lab, time.time())
    return wait("the database runs", lambda: answers() and lab.task(SERVICE))["ID"] == task["ID"] and has_written


def wait_takeover(lab, old):
    """Waits until the database answers on another node. Returns that node, and the time of its data."""
    def successor():
        task = lab.task(SERVICE)
        return task and task["Node"] != old and answers() and task
    task = wait(f"the database answers on another node than {old}", successor, interval=0.25)
    message = task["Status"].get("Message", "")
    if not (found := re.search(r"continues with the data of (\S+)$", message)):
        raise Fault(f"the task on {task['Node']} does not say with which data it continues: {message!r}")
    return task["Node"], seconds_of(found[1])


def check_balances():
    sums = query("SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers), "
                 "(SELECT sum(bbalance) FROM pgbench_branches), (SELECT sum(delta) FROM pgbench_history)")[0].split("|")
    if len(set(sums)) != 1:
        raise Fault(f"the sums of accounts, tellers, branches and history differ: {sums}")


def bring_back(lab, node, is_off):
    """Starts a lost node, and removes its volume once it is kept aside."""
    def listing(volume):
        return {path: (status.st_ino, status.st_size, status.st_mtime_ns) for path, status in files(lab.data(node, volume)).items()}
    before = listing(VOLUME)
    lab.command("heal")
    if is_off:
        lab.command("start", node)
    lab.wait_ready()
    # The volume gets its label just before its new name.
    kept = wait(f"{node} keeps its volume aside", lambda: [name for name in lab.kept_aside(node, VOLUME) if name != VOLUME])
    if len(kept) != 1 or not before or listing(kept[0]) != before:
        raise Fault(f"{node} has kept {', '.join(kept)} aside, which is not its volume as it was at the loss")
    lab.on(node, "volume", "rm", kept[0])


def lose_node(lab, rows, kind, delay, diary):
    has_stopped = kind == "majority" and not outlives_manager(lab)
    node = wait("the database runs", lambda: lab.task(SERVICE))["Node"]
    known = len(rows.confirmed)
    with load(rows) as is_running:
        # The copy must have been made under load, and have rows of this round.
        wait("a row is confirmed", lambda: len(rows.confirmed) > known or not is_running())
        wait_copy(lab, time.time())
        time.sleep(delay)
        if not is_running():
            raise Fault("a client has lost the database before its node was lost")
        diary.say(f"{node} is lost: {kind}")
        lost_at, seen = cut_off(lab, node) if kind == "partition" else (cut_power(lab, node), None)
    successor, data_time = wait_takeover(lab, node)
    away, age = time.time() - lost_at, lost_at - data_time
    container = lab.get("/containers/json", successor)[0]["Id"]
    started = seconds_of(lab.get(f"/containers/{container}/json", successor)["State"]["StartedAt"])
    if seen and seen[0] >= started:
        raise Fault(f"two tasks ran at once for {seen[0] - started:.1f} s")
    lost = rows.check(data_time)
    diary.say(f"{successor} answers: away for {away:.1f} s, data {age:.1f} s old, {lost} rows lost")
    if age > INTERVAL + REFRESH_SECONDS:
        raise Fault(f"the data is {age:.1f} s older than the loss: more than the interval and {REFRESH_SECONDS} s for a refresh")
    check_balances()
    bring_back(lab, node, is_off=kind != "partition")
    wait_copy(lab, time.time())
    return {"kind": kind, "has_stopped": has_stopped, "from": node, "to": successor,
            "away_s": round(away, 1), "age_s": round(age, 1), "rows_lost": lost}


def connect_to(lab):
    """Points PostgreSQL's clients to the published port on the manager, whatever the user's settings are."""
    for name in [name for name in os.environ if name.startswith("PG")]:
        del os.environ[name]
    os.environ.update(
        PGHOST=lab.address(MANAGER), PGPORT=str(PORT), PGUSER="postgres", PGPASSWORD=secrets.token_hex(16), PGCONNECT_TIMEOUT="2")


def main(programs):
    if LOSSES < 1:
        raise Fault("LOSSES is at least 1")
    require(f"{BIN}/postgres", f"{BIN}/pgbench", f"{BIN}/psql")
    with lab_on_disk(programs, workers=3, needed_bytes=NEEDED_BYTES) as lab:
        diary, chance = Diary(), random.Random(SEED)
        lab.import_image(add_database)
        connect_to(lab)
        deploy(lab, "")
        run(f"{BIN}/pgbench", "--initialize", "--init-steps=dtGvp", f"--scale={SCALE}", timeout=STEP_SECONDS + SCALE)
        diary.say("pgbench without a standby copy")
        plain = measure_pgbench(lab, "plain")
        deploy(lab, f"x-standby: {INTERVAL}s")
        wait_copy(lab, time.time())
        diary.say("pgbench with a standby copy")
        copied = measure_pgbench(lab, "copied")
        rows = Rows()
        losses = [lose_node(lab, rows, KINDS[number % len(KINDS)], chance.uniform(0, 2 * INTERVAL), diary)
                  for number in range(LOSSES)]
    figures = ("away_s", "age_s", "rows_lost")
    table([("loss", "nodes", "seconds away", "age of the data", "rows lost")]
          + [(loss["kind"] + ", stopped" * loss["has_stopped"], f"{loss['from']} to {loss['to']}", *(loss[key] for key in figures))
             for loss in losses]
          + [(name, "", *(round(summary([loss[key] for loss in losses]), 1) for key in figures))
             for name, summary in [("median", median), ("most", max)]])
    table([("pgbench", "transactions a second", "longest latency")] + [
        (name, result["tps"], f"{result['longest_ms']} ms") for name, result in [("without a copy", plain), ("with a copy", copied)]])
    results = {"interval_s": INTERVAL, "seed": SEED, "without_copy": plain, "with_copy": copied, "losses": losses,
               "median": {key: round(median([loss[key] for loss in losses]), 1) for key in figures}}
    print(json.dumps(results))
    return results


try:
    if any(loss["has_stopped"] for loss in in_sequence(main)["losses"]):
        raise Fault("the database stopped while its manager was away")
except Fault as fault:
    sys.exit(f"standby.py: {fault}")
