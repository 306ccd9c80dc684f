"""Checks that the members hold all acknowledged writes, by comparing raft-bench's output with each member's state.

For each client, raft-bench reports the highest acknowledged sequence number, and the numbers that were refused or never
answered. Those may or may not have been written. Names are `prefix-client-sequence`.
"""
import base64
import hashlib
import json
import time
import urllib.parse


# The lists that make up the state. Node-local networks are excluded, because only their own node lists them.
PATHS = ("/configs", "/nodes", "/services", "/tasks", "/networks?filters=" + urllib.parse.quote('{"scope":["swarm"]}'), "/secrets")


def names(runs):
    """Returns the acknowledged names, and those with an unknown outcome."""
    acknowledged, unknown = set(), set()
    for run in runs:
        for client, (last, failed) in enumerate(run["by_client"]):
            unknown.update(f"{run['prefix']}-{client}-{number}" for number in failed)
            acknowledged.update(f"{run['prefix']}-{client}-{number}" for number in set(range(1, last + 1)).difference(failed))
    # Inconsistent counts would make all checks below meaningless.
    if len(acknowledged) != sum(run["acknowledged"] for run in runs):
        raise RuntimeError(f"raft-bench counted {sum(run['acknowledged'] for run in runs)} acknowledged writes and named "
                           f"{len(acknowledged)}: its lines cannot be checked")
    return acknowledged, unknown


def refused(name, runs):
    """Returns messages about failed requests."""
    return [f"{name}, {run['clients']} clients: {run['failures']} of {run['failures'] + run['acknowledged']} requests failed, the "
            f"first with: {run['first_failure']}" for run in runs if run["failures"]]


def some(found):
    """The first few of many names."""
    return ", ".join(sorted(found)[:3]) + (", …" if len(found) > 3 else "")


def digest(state):
    """SHA-256 of all that a manager shows of its state, {path: objects}."""
    sha = hashlib.sha256()
    for path, objects in state.items():
        for line in sorted(json.dumps(found, sort_keys=True) for found in objects):
            sha.update(f"{path} {line}\n".encode())
    return sha.hexdigest()


def judge(states, acknowledged, unknown):
    """Returns the problems in the members' states, given as {node: (digest, names)}."""
    problems = []
    if len({state for state, _ in states.values()}) > 1:
        problems.append("the state digests differ: " + ", ".join(f"{node} {state}" for node, (state, _) in states.items()))
    for node, (_, held) in states.items():
        missing, foreign = acknowledged - held, held - acknowledged - unknown
        if missing:
            problems.append(f"{node} lacks {len(missing)} of {len(acknowledged)} acknowledged writes: {some(missing)}")
        if foreign:
            problems.append(f"{node} holds {len(foreign)} configs that the load did not write: {some(foreign)}")
    return problems


def check_managers(lab, runs, limit=60):
    """Checks each manager's own state through its API, once it has applied everything committed so far.

    Returns problems, the digest of the first and how many configs it holds.
    """
    acknowledged, unknown = names(runs)
    deadline = time.monotonic() + limit
    while True:
        states = {}
        try:
            for node in lab.nodes:
                state = {path: lab.api(node).call("GET", path) for path in PATHS}
                states[node] = (digest(state), {config["Spec"]["Name"] for config in state["/configs"]})
            problems = judge(states, acknowledged, unknown)
        except (OSError, RuntimeError) as error:
            problems = [f"no state to compare of {lab.nodes[len(states)]}: {error}"]
        if not problems or time.monotonic() > deadline:
            first, held = next(iter(states.values()), ("-", ()))
            return [f"{problem} ({limit} s after the load)" for problem in problems], first, len(held)
        # An unanswered write may still be in flight.
        time.sleep(0.5)


def check_etcd(ask, members, runs, limit=60):
    """Each member's own count of the load's keys; `ask` sends a body to a member's /v3/kv/range and returns the answer."""
    acknowledged, unknown = names(runs)
    keys = {"key": base64.b64encode(b"load-").decode(), "range_end": base64.b64encode(b"load.").decode(),
            "count_only": True, "serializable": True}
    deadline = time.monotonic() + limit
    while True:
        problems = []
        for member in members:
            answer = ask(member, json.dumps(keys))
            try:
                count = int(json.loads(answer).get("count", 0))
            except ValueError:
                problems.append(f"etcd at {member} does not say how many keys it has: {answer[:200]!r}")
                continue
            if not len(acknowledged) <= count <= len(acknowledged) + len(unknown):
                problems.append(f"etcd at {member} has {count} keys, acknowledged are {len(acknowledged)}, unknown {len(unknown)}")
        if not problems or time.monotonic() > deadline:
            return problems
        time.sleep(0.5)
