#!/usr/bin/env python3
"""snapshot.py PROGRAMS: measures a snapshot of a million tasks, written under concurrent writes and read back by a
separate process.

One manager's Raft thread, with its log on disk and TASKS (1,000,000) tasks in its state, takes sequential writes of
1 KiB and starts a snapshot by its normal rule. FOLDER is the location of the log (below /var/tmp). Exits with 1 if:
- a write during the snapshot takes as long as the shortest election timeout;
- the snapshot is not streamed: writing or reading it needs more extra memory than half its size, not counting the
  concurrent writes;
- a task that is read back differs from the one that was written.
"""
import json
import os
import subprocess
import sys
import tempfile

from baseline import refuse_baseline
from cluster import SHORT, refuse_memory, setting, table

TASKS = setting("TASKS", 1_000_000, 20_000)
FOLDER = os.environ.get("FOLDER", "/var/tmp")
# A leader that is unresponsive for this long may lose its leadership.
LONGEST_WRITE_MS = 500


def run(program, command, folder):
    result = subprocess.run([program, command, "--folder", folder, "--tasks", str(TASKS)], capture_output=True, text=True)
    if result.returncode != 0:
        sys.exit(f"snapshot.py: snapshot-bench {command} failed: {result.stdout}{result.stderr}")
    return json.loads(result.stdout)


def judge(written, read):
    """Returns the violated requirements."""
    problems = []
    beside = written["writes_beside"]
    if SHORT:
        return problems
    if not beside["count"]:
        problems.append("no write was made while the snapshot was written")
    elif beside["longest_ms"] >= LONGEST_WRITE_MS:
        problems.append(f"a write took {beside['longest_ms']} ms while the snapshot was written, it must take less than "
                        f"{LONGEST_WRITE_MS} ms")
    # Subtract the log entries of the concurrent writes, which stay in memory until a snapshot covers them.
    for what, more in (("written", written["peak_above_resident_mb"] - written["log_mb"]), ("read", read["peak_above_state_mb"])):
        if more > written["snapshot_mb"] / 2:
            problems.append(f"while the snapshot was {what}, {more} MB came to what is in memory without it: of a stream of "
                            f"{written['snapshot_mb']} MB no more than pieces may be there")
    return problems


def main():
    refuse_baseline()
    refuse_memory(FOLDER)
    program = os.path.join(os.path.abspath(sys.argv[1]), "snapshot-bench")
    with tempfile.TemporaryDirectory(prefix="swarm-snapshot.", dir=FOLDER) as work:
        written = run(program, "write", f"{work}/raft")
        read = run(program, "read", f"{work}/raft")
    rows = [("writes of 1 KiB", "number", "a second", "p50 ms", "p99 ms", "longest ms")]
    for name, writes in (("before", written["writes_before"]), ("beside the snapshot", written["writes_beside"])):
        rows.append((name, writes["count"], writes["per_s"], writes["p50_ms"], writes["p99_ms"], writes["longest_ms"]))
    table(rows)
    print(f"{TASKS} tasks, a snapshot of {written['snapshot_mb']} MB: written in {written['beside_writes_s']} s beside writes, in "
          f"{written['alone_s']} s alone; read in {read['read_s']} s")
    print(f"memory: {written['resident_mb']} MB before it is written, {written['peak_above_resident_mb']} MB more at the most "
          f"(the writes beside it have {written['log_mb']} MB); {read['state_mb']} MB once it is read, "
          f"{read['peak_above_state_mb']} MB more at the most")
    print(json.dumps({
        "tasks": TASKS, "snapshot_mb": written["snapshot_mb"], "write_s": written["beside_writes_s"], "alone_s": written["alone_s"],
        "read_s": read["read_s"], "writes_beside": written["writes_beside"]["count"],
        "longest_write_ms": written["writes_beside"]["longest_ms"], "write_extra_mb": written["peak_above_resident_mb"],
        "read_extra_mb": read["peak_above_state_mb"],
    }))
    problems = judge(written, read)
    if problems:
        sys.exit("\n".join(f"snapshot.py: {problem}" for problem in problems))


main()
