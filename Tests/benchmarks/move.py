#!/usr/bin/env python3
"""move.py PROGRAMS: measures a volume's move and backup while its task writes, compared with rsync and restic.

A lab of one manager and two workers, on a disk (FOLDER, /var/tmp), has a volume of GIGABYTES (2). `swarmctl volume move`
is compared with `rsync -aHAXS` to an rsync daemon on the other node, and `swarmctl volume backup` with `restic backup`,
unless BACKUPS is 0. So is the backup of FILES (100,000) small files, and their `swarmctl cp` with tar.
GIGABYTES=0 measures only the small files.
KILLS (0) further moves go back and forth. In each, swarmd of the source, the target or the manager is killed at a moment
that SEED (1) determines, and started again. Exits with 1 if:

- the moved files differ from those of the old node,
- the task does not write again, or lacks a write that it has confirmed,
- or no node has a whole copy at some moment of the further moves.
"""
import concurrent.futures
import json
import os
import random
import secrets
import shutil
import subprocess
import sys
import tarfile
import threading
import time

import writer
from baseline import in_sequence
from bulk import measure_files
from cluster import HERE, PYTHON, Diary, add_libraries, setting, table
from volumes import MANAGER, STEP_SECONDS, Fault, files, lab_on_disk, require, run, wait

GIGABYTES = setting("GIGABYTES", 2.0, 0.05)
KILLS = setting("KILLS", 0, 1)
BACKUPS = setting("BACKUPS", 1, 1)
SEED = setting("SEED", 1, 1)
VOLUME, SERVICE = "data", "writer"
OTHER = {"n2": "n3", "n3": "n2"}
# The volume, its copy or a repository, a backup's local copy or the reference, and one to spare.
COPIES_ON_DISK = 4 if BACKUPS or KILLS else 3
COPY_SECONDS = STEP_SECONDS + GIGABYTES * 200
SMALL_FILES_PER_GIGABYTE = 10_000
PHASES = ["copying", "switching", "switched", "finished"]
# The old node deletes its volume after the new task has run for this long.
KEPT_SECONDS = 10
LONGEST_DOWN_SECONDS = 3
# The search for a whole copy: its pause, and how many of the latest overwrites it reads.
WATCH_SECONDS = 0.1
WATCHED_WRITES = 200


def fill(root):
    """Writes four large files, of which the task overwrites one, and many small ones. Returns the bytes on the disk."""
    chance, size = random.Random(SEED), int(GIGABYTES * 1e9)
    large = size * 23 // 100 // writer.BLOCK_BYTES * writer.BLOCK_BYTES
    for name in (writer.BUSY, "large-1", "large-2", "large-3"):
        with open(f"{root}/{name}", "wb") as file:
            for offset in range(0, large, 1 << 20):
                file.write(chance.randbytes(min(1 << 20, large - offset)))
    for number in range(int(GIGABYTES * SMALL_FILES_PER_GIGABYTE)):
        folder = f"{root}/small/{number // 100}"
        os.makedirs(folder, exist_ok=True)
        path = f"{folder}/{number}"
        with open(path, "wb") as file:
            file.write(chance.randbytes(chance.randrange(12_000)))
        os.chown(path, 1000 + number % 3, 2000 + number % 5)
        os.chmod(path, chance.choice([0o600, 0o644, 0o755]))
        if number % 10 == 0:
            os.setxattr(path, "user.note", chance.randbytes(20))
        if number % 50 == 0:
            os.link(path, f"{root}/small/link-{number}")
            os.symlink(str(number), f"{path}.symlink")
    with open(f"{root}/sparse", "wb") as file:
        for part in range(8):
            file.seek(size // 16 * part)
            file.write(chance.randbytes(1 << 16))
        file.truncate(size // 2)
    open(f"{root}/{writer.JOURNAL}", "w").close()
    return int(run("du", "--summarize", "--block-size=1", root).split()[0])


def add_writer(archive):
    with tarfile.open(archive, "a") as image:
        add_libraries(image)
        image.add(f"{HERE}/writer.py", "writer.py")


class Task:
    """The service that writes to the volume, and the writes that it has confirmed."""

    def __init__(self, lab, node):
        self.lab, self.path = lab, f"{lab.work}/confirmed"
        open(self.path, "w").close()
        lab.on(MANAGER, "node", "update", "--availability", "pause", OTHER[node])
        lab.api(MANAGER).call("POST", "/services/create", {
            "Name": SERVICE,
            "TaskTemplate": {
                "ContainerSpec": {
                    "Image": "box:1", "Command": [PYTHON, "-IS", "/writer.py"], "Env": ["NODE={{.Node.Hostname}}"],
                    "Mounts": [
                        {"Type": "volume", "Source": VOLUME, "Target": "/data"},
                        {"Type": "bind", "Source": self.path, "Target": "/confirmed"},
                        {"Type": "bind", "Source": "/usr", "Target": "/usr", "ReadOnly": True}],
                },
                "Placement": {"Constraints": ["node.role==worker"]},
            },
            "Mode": {"Replicated": {"Replicas": 1}},
        })
        self.wait_writing(node)
        lab.on(MANAGER, "node", "update", "--availability", "active", OTHER[node])

    def confirmed(self):
        """Returns whole lines of number, time and node."""
        with open(self.path) as file:
            text = file.read()
        return text[:text.rfind("\n") + 1]

    def wait_writing(self, node):
        known = len(self.confirmed())
        wait(f"the task writes on {node}", lambda: self.confirmed()[known:].endswith(f" {node}\n"))

    def longest_pause(self, known):
        """The longest time between two writes, from the last of the `known` ones on."""
        times = [float(line.split()[1]) for line in self.confirmed().splitlines()[known - 1:]]
        return max(later - earlier for earlier, later in zip(times, times[1:]))


def overwrite_in(busy, place, blocks):
    """Returns the number of the write that a block holds, or 0."""
    # A read that meets a write can return parts of both.
    for _ in range(3):
        content = os.pread(busy, writer.BLOCK_BYTES, place * writer.BLOCK_BYTES)
        number = int.from_bytes(content[:8], "little")
        if content == writer.block(number) and writer.position(number, blocks) == place:
            return number
        time.sleep(writer.PAUSE_SECONDS / 2)
    return 0


def missing_write(root, confirmed, latest=None):
    """Names a confirmed write that a copy lacks, or returns None. `latest` limits the overwrites that are read."""
    count = confirmed.count("\n")
    with open(f"{root}/{writer.JOURNAL}", errors="replace") as journal:
        if not journal.read().startswith(confirmed):
            return f"its journal does not begin with the {count} confirmed lines"
    with open(f"{root}/{writer.BUSY}", "rb") as busy:
        blocks = os.fstat(busy.fileno()).st_size // writer.BLOCK_BYTES
        for number in range(max(1, count - (latest or count) + 1), count + 1):
            if overwrite_in(busy.fileno(), writer.position(number, blocks), blocks) < number:
                return f"{writer.BUSY} lacks write {number} of {count}"
    return None


def check_data(task, reference, node):
    """Compares a node's volume with the old node's files and with the confirmed writes."""
    root = task.lab.data(node, VOLUME)
    changes = run(
        "rsync", "-aHAX", "--checksum", "--dry-run", "--itemize-changes", "--delete", "--numeric-ids", "--modify-window=-1",
        # Each node keeps its own count in this attribute.
        "--filter=-x trusted.swarm.refreshes",
        f"--exclude=/{writer.BUSY}", f"--exclude=/{writer.JOURNAL}", f"{reference}/", f"{root}/", timeout=COPY_SECONDS).splitlines()
    if changes:
        raise Fault(f"rsync finds {len(changes)} differences on {node}, such as: {'; '.join(changes[:5])}")
    sparse = os.stat(f"{root}/sparse")
    if sparse.st_blocks * 512 > sparse.st_size / 2:
        raise Fault(f"the sparse file has lost its holes on {node}")
    if os.path.getsize(f"{root}/{writer.BUSY}") != os.path.getsize(f"{reference}/{writer.BUSY}"):
        raise Fault(f"{writer.BUSY} has another size on {node}")
    if problem := missing_write(root, task.confirmed()):
        raise Fault(f"the volume on {node} has lost writes: {problem}")
    with open(f"{reference}/{writer.BUSY}", "rb") as old, open(f"{root}/{writer.BUSY}", "rb") as new:
        blocks = os.fstat(old.fileno()).st_size // writer.BLOCK_BYTES
        for place in range(blocks):
            if old.read(writer.BLOCK_BYTES) != new.read(writer.BLOCK_BYTES) and not overwrite_in(new.fileno(), place, blocks):
                raise Fault(f"block {place} of {writer.BUSY} on {node} is neither the old node's nor one that the task wrote")


def timed(task, node, *command, flush=None):
    """Runs a command on a node. Returns its seconds, including those to write the folder `flush` to the disk."""
    run("sync", "--file-system", task.lab.work, timeout=COPY_SECONDS)
    began = time.monotonic()
    run(*task.lab.entering(node), *command, timeout=COPY_SECONDS)
    if flush:
        run("sync", "--file-system", flush, timeout=COPY_SECONDS)
    return time.monotonic() - began


def measure_rsync(task, source):
    lab, target = task.lab, OTHER[source]
    copy, settings = f"{lab.work}/rsync", f"{lab.work}/rsyncd.conf"
    os.mkdir(copy)
    with open(settings, "w") as file:
        file.write(f"log file = {lab.work}/rsyncd.log\nreverse lookup = no\n[copy]\npath = {copy}\nread only = no\nuid = 0\ngid = 0\n"
                   f"hosts allow = {lab.address(source)}\n")
    daemon = subprocess.Popen(
        [*lab.entering(target), "rsync", "--daemon", "--no-detach", f"--config={settings}", f"--address={lab.address(target)}"],
        stdin=subprocess.DEVNULL)
    try:
        wait("the rsync daemon listens", lambda: run(*lab.entering(target), "ss", "-Hltn", "sport = :873"))
        seconds = timed(task, source, "rsync", "-aHAXS", "--numeric-ids", f"{lab.data(source, VOLUME)}/",
                        f"rsync://{lab.address(target)}/copy/", flush=copy)
    finally:
        daemon.terminate()
        daemon.wait()
    shutil.rmtree(copy)
    return seconds


def measure_restic(task, node):
    repository = f"{task.lab.work}/restic"
    restic = ["restic", "--quiet", "--repo", repository, "--cache-dir", f"{task.lab.work}/restic-cache"]
    run(*restic, "init")
    seconds = timed(task, node, *restic, "backup", task.lab.data(node, VOLUME))
    shutil.rmtree(repository)
    return seconds


def measure_backup(task, node):
    """Returns the seconds of the backup, and of the task's longest pause."""
    lab, repository = task.lab, f"{task.lab.work}/backups"
    os.mkdir(repository)
    lab.on(MANAGER, "volume", "repository", "add", repository)
    known = task.confirmed().count("\n")
    seconds = timed(task, MANAGER, "swarmctl", "volume", "backup", "--to", repository, VOLUME)
    task.wait_writing(node)
    pause = task.longest_pause(known)
    if not json.loads(run("restic", "--repo", repository, "--no-cache", "snapshots", "--json")):
        raise Fault("the repository has no snapshot after `volume backup`")
    lab.on(MANAGER, "volume", "repository", "rm", "--force", repository)
    shutil.rmtree(repository)
    return seconds, pause


def wait_settled(task):
    """Waits until a move is over, one node has the volume, and the task writes there. Returns that node."""
    lab = task.lab

    def only_holder():
        holders = [node for node in OTHER if os.path.exists(lab.data(node, VOLUME))]
        is_deleting = any(os.path.exists(lab.data(node, f".gone-{VOLUME}")) for node in OTHER)
        return len(holders) == 1 and not is_deleting and not lab.transfer(VOLUME) and holders[0]
    node = wait("the move is over, and one node has the volume", only_holder, COPY_SECONDS)
    task.wait_writing(node)
    return node


def measure_move(task, source, reference):
    """Returns the seconds of the move, and of the task's absence. Keeps the old node's files as `reference`."""
    target, known = OTHER[source], task.confirmed().count("\n")
    seconds = timed(task, MANAGER, "swarmctl", "volume", "move", VOLUME, target)
    # The old node deletes its volume before a comparison could end; hard links keep the files.
    run("cp", "--archive", "--link", task.lab.data(source, VOLUME), reference)
    if wait_settled(task) != target:
        raise Fault(f"`volume move` has succeeded, but the volume is still on {source}")
    away = task.longest_pause(known)
    check_data(task, reference, target)
    return seconds, away


def watch_copies(task, reference, stop):
    """Looks for a whole copy again and again until `stop` is set. Returns how often it found one."""
    def sizes(root):
        return {path: status.st_size for path, status in files(root).items() if path != writer.JOURNAL}

    def defect(node, confirmed):
        root = task.lab.data(node, VOLUME)
        try:
            if sizes(root) != expected:
                return "files are missing, or have other sizes"
            return missing_write(root, confirmed, WATCHED_WRITES)
        except FileNotFoundError as error:
            return f"{error.filename} is missing"

    expected, holder, count = sizes(reference), next(iter(OTHER)), 0
    while not stop.wait(WATCH_SECONDS):
        confirmed, defects = task.confirmed(), {}
        # The first node again, because the copies change while they are read.
        for holder in (holder, OTHER[holder], holder):
            defects[holder] = defect(holder, confirmed)
            if not defects[holder]:
                break
        else:
            raise Fault(f"no node has a whole copy: {defects}")
        count += 1
    return count


def kill_during_move(task, source, phase, delay, victim, down):
    """Returns the phase in which the daemon was killed, and the node that has the volume in the end."""
    lab = task.lab

    def present():
        return (lab.transfer(VOLUME) or {"Phase": "over"})["Phase"]
    lab.on(MANAGER, "volume", "move", "--detach", VOLUME, OTHER[source])
    wait(f"the move is {phase}", lambda: present() not in PHASES[:PHASES.index(phase)], COPY_SECONDS, interval=0.02)
    time.sleep(delay)
    met = present()
    lab.command("kill", victim)
    time.sleep(down)
    lab.command("start", victim)

    def has_leader():
        try:
            return lab.get("/nodes")
        except RuntimeError:
            return None
    wait("the manager answers", has_leader)
    lab.wait_ready()
    return met, wait_settled(task)


def move_with_kills(task, source, reference, lengths, diary):
    """`lengths` has the usual seconds of each phase; short phases get as many kills as long ones."""
    chance, outcomes = random.Random(SEED), []
    for number in range(1, KILLS + 1):
        role, phase = chance.choice(["source", "target", "manager"]), chance.choice(list(lengths))
        delay, down = chance.random() * lengths[phase], chance.random() * LONGEST_DOWN_SECONDS
        victim = {"source": source, "target": OTHER[source], "manager": MANAGER}[role]
        diary.say(f"move {number} of {KILLS}, from {source}: kills the {role} {delay:.1f} s after it is {phase}")
        known, stop = task.confirmed().count("\n"), threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as threads:
            watch = threads.submit(watch_copies, task, reference, stop)
            try:
                met, holder = kill_during_move(task, source, phase, delay, victim, down)
            finally:
                stop.set()
                looks = watch.result()
        away = task.longest_pause(known)
        check_data(task, reference, holder)
        outcomes.append({"killed": role, "phase": met, "moved": holder != source, "away_s": round(away, 2)})
        diary.say(f"{'moved' if holder != source else 'cancelled'}; killed while {met}; away for {away:.2f} s; "
                  f"a whole copy at each of {looks} checks")
        for node in OTHER:
            for name in task.lab.kept_aside(node, VOLUME):
                diary.say(f"removes {name}, which {node} has kept aside")
                task.lab.on(node, "volume", "rm", name)
        source = holder
    return outcomes


def measure_only_files(programs):
    with lab_on_disk(programs, workers=0, needed_bytes=3e9) as lab:
        lab.import_image()
        figures = {"small_files": measure_files(lab)}
    print(json.dumps(figures))
    return figures


def main(programs):
    require("restic")
    # For both repositories. The user's own settings of restic must not apply.
    for name in [name for name in os.environ if name.startswith("RESTIC_")]:
        del os.environ[name]
    os.environ["RESTIC_PASSWORD"] = secrets.token_hex(16)
    if not GIGABYTES:
        return measure_only_files(programs)
    require("rsync")
    with lab_on_disk(programs, workers=2, needed_bytes=(COPIES_ON_DISK * GIGABYTES + 3) * 1e9) as lab:
        diary, source, reference = Diary(), "n2", f"{lab.work}/reference"
        lab.import_image(add_writer)
        lab.on(source, "volume", "create", VOLUME)
        size = fill(lab.data(source, VOLUME))
        count = len(files(lab.data(source, VOLUME)))
        task = Task(lab, source)
        diary.say(f"{size / 1e6:.0f} MB in {count} files; rsync")
        rsync = measure_rsync(task, source)
        restic = backup = frozen = 0
        if BACKUPS:
            diary.say("restic backup")
            restic = measure_restic(task, source)
            diary.say("volume backup")
            backup, frozen = measure_backup(task, source)
        diary.say("volume move")
        move, away = measure_move(task, source, reference)
        table([("", "seconds", "MB/s", "the task's longest pause")] + [
            (name, f"{seconds:.1f}", f"{size / 1e6 / seconds:.0f}", f"{pause:.2f} s" if pause else "")
            for name, seconds, pause in [
                ("swarmctl volume move", move, away), ("rsync -aHAXS to a daemon, and sync", rsync, None),
                ("swarmctl volume backup", backup, frozen), ("restic backup", restic, None)] if seconds])
        lengths = {"copying": move - away, "switching": away, "switched": KEPT_SECONDS + 1}
        kills = move_with_kills(task, OTHER[source], reference, lengths, diary)
        small = measure_files(lab) if BACKUPS else {}
    figures = {
        "bytes": size, "files": count, "move_s": round(move, 2), "away_s": round(away, 2), "rsync_s": round(rsync, 2),
        "backup_s": round(backup, 2), "frozen_s": round(frozen, 2), "restic_s": round(restic, 2), "seed": SEED, "kills": kills,
        "small_files": small}
    print(json.dumps(figures))
    return figures


try:
    in_sequence(main)
except Fault as fault:
    sys.exit(f"move.py: {fault}")
