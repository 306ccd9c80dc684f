#!/usr/bin/env python3
"""raft.py PROGRAMS: measures replicated writes of 1 KiB on three managers and on three etcd members, with state on
disk.

Both run on the same three lab hosts, with mutual TLS among members and to clients; the load comes from a fourth host.
They are loaded alternately, so that a temporary slowdown affects both. The figures are medians over ROUNDS (3). A write
counts when it is acknowledged: an applied config, or a put key. SECONDS_MEASURED (4) sets the length of a turn, and
FOLDER the location of the state (below /var/tmp). Requests to the managers that write nothing are measured too, to show
the cost of the API, TLS and the load generator.

Afterwards the three managers' state digests must agree, each manager must have every acknowledged write, and each etcd
member must have the matching number of keys. Exits with 1 otherwise, or if a request failed.

baseline.py describes BASELINE and PEERS. The release's managers run in a second lab.
"""
import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time

import newest
from baseline import WITH_PEERS, compare, find_sides, in_order
from cluster import median, percentile, refuse_memory, setting, status_kb, table
from writes import check_etcd, check_managers, refused

SECONDS = setting("SECONDS_MEASURED", 4, 1)
ROUNDS = setting("ROUNDS", 3, 1)
FOLDER = os.environ.get("FOLDER", "/var/tmp")
CLIENTS = [1, 64, 256]
PREFIX = "10.213.49"


def fdatasync_ms(folder):
    """Milliseconds of a 4 KiB write with fdatasync: median and 99th percentile."""
    times = []
    with tempfile.NamedTemporaryFile(dir=folder) as file:
        os.posix_fallocate(file.fileno(), 0, 4096 * 300)
        for number in range(300):
            started = time.monotonic()
            os.pwrite(file.fileno(), b"x" * 4096, number * 4096)
            os.fdatasync(file.fileno())
            times.append((time.monotonic() - started) * 1000)
    return percentile(times, 0.5), percentile(times, 0.99)


def make_certificates(folder, addresses):
    """Creates a CA, one certificate for all members, and one for the client."""
    def openssl(*arguments):
        subprocess.run(["openssl", *arguments], check=True, capture_output=True, cwd=folder)

    openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
            "-subj", "/CN=bench", "-keyout", "ca-key.pem", "-out", "ca.pem")
    names = ",".join(f"IP:{address}" for address in addresses)
    for name, use in (("server", "serverAuth,clientAuth"), ("client", "clientAuth")):
        with open(f"{folder}/{name}.ext", "w") as file:
            file.write(f"subjectAltName={names}\nextendedKeyUsage={use}\n")
        openssl("req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}",
                "-keyout", f"{name}-key.pem", "-out", f"{name}.csr")
        openssl("x509", "-req", "-in", f"{name}.csr", "-CA", "ca.pem", "-CAkey", "ca-key.pem", "-CAcreateserial",
                "-days", "2", "-extfile", f"{name}.ext", "-out", f"{name}.pem")


class Bench:
    def __init__(self, side, tools, work):
        self.side, self.tools, self.work = side, tools, work
        self.addresses = [f"{side.prefix(PREFIX)}.{11 + number}" for number in range(3)]
        os.mkdir(work)
        make_certificates(work, self.addresses)
        self.wrapper = f"{work}/swarmd"
        with open(self.wrapper, "w") as file:
            file.write(f"#!/bin/sh\nexec {side.programs}/swarmd \"$@\" --tcp 0.0.0.0:2376 --tlscacert {work}/ca.pem "
                       f"--tlscert {work}/server.pem --tlskey {work}/server-key.pem\n")
        os.chmod(self.wrapper, 0o755)

    def lab(self):
        return self.side.lab(f"{self.work}/lab", PREFIX, options=["--swarmd", self.wrapper])

    def load(self, lab, peer, port, clients, prefix):
        """Returns raft-bench's results for each number of clients. Each load on a peer needs a distinct prefix."""
        # List the leader first: the first client uses the first member, and writes through a follower take longer.
        leader = self.etcd_leader(lab) if peer == "etcd" else self.addresses[lab.nodes.index(lab.leader())]
        endpoints = ",".join(f"{address}:{port}" for address in sorted(self.addresses, key=lambda address: address != leader))
        output = lab.run(
            "lab", "exec", "--dir", lab.folder, "outside", "--", f"{self.tools}/raft-bench", "--peer", peer,
            "--endpoints", endpoints, "--clients", ",".join(map(str, clients)), "--seconds", str(SECONDS), "--prefix", prefix,
            "--tlscacert", f"{self.work}/ca.pem", "--tlscert", f"{self.work}/client.pem",
            "--tlskey", f"{self.work}/client-key.pem")
        return [json.loads(line) for line in output.splitlines()]

    def curl(self, lab, url, *arguments):
        """Returns etcd's response; empty if it does not respond."""
        return subprocess.run(
            [lab.swarmctl, "lab", "exec", "--dir", lab.folder, "outside", "--", "curl", "-s", "-m", "10", "--cacert",
             f"{self.work}/ca.pem", "--cert", f"{self.work}/client.pem", "--key", f"{self.work}/client-key.pem", *arguments, url],
            capture_output=True, text=True).stdout

    def etcd_leader(self, lab):
        """Returns the leader's address."""
        for address in self.addresses:
            status = json.loads(self.curl(lab, f"https://{address}:2379/v3/maintenance/status", "--data", "{}"))
            if status["leader"] == status["header"]["member_id"]:
                return address
        raise RuntimeError("no member of etcd leads")

    def start_etcd(self, lab):
        members = ",".join(f"{node}=https://{address}:2380" for node, address in zip(lab.nodes, self.addresses))
        started = []
        for node, address in zip(lab.nodes, self.addresses):
            command = [
                "etcd", "--name", node, "--data-dir", f"{self.work}/etcd-{node}", "--initial-cluster", members,
                "--initial-advertise-peer-urls", f"https://{address}:2380", "--listen-peer-urls", f"https://{address}:2380",
                "--advertise-client-urls", f"https://{address}:2379", "--listen-client-urls", f"https://{address}:2379",
                "--client-cert-auth", "--trusted-ca-file", f"{self.work}/ca.pem", "--cert-file", f"{self.work}/server.pem",
                "--key-file", f"{self.work}/server-key.pem", "--peer-client-cert-auth",
                "--peer-trusted-ca-file", f"{self.work}/ca.pem", "--peer-cert-file", f"{self.work}/server.pem",
                "--peer-key-file", f"{self.work}/server-key.pem",
            ]
            log = open(f"{self.work}/etcd-{node}.log", "w")
            started.append(subprocess.Popen(
                [lab.swarmctl, "lab", "exec", "--dir", lab.folder, node, "--", *newest.wrap(*command)], stdout=log, stderr=log))
        deadline = time.monotonic() + 30
        for address in self.addresses:
            while '"true"' not in self.curl(lab, f"https://{address}:2379/health"):
                if time.monotonic() > deadline:
                    raise RuntimeError(f"etcd did not come up: see {self.work}/etcd-n1.log")
                time.sleep(0.1)
        return started


def etcd_pids(work):
    found = []
    for entry in filter(str.isdigit, os.listdir("/proc")):
        try:
            words = open(f"/proc/{entry}/cmdline").read().split("\0")
        except OSError:
            continue
        if os.path.basename(words[0]) == "etcd" and any(word.startswith(f"{work}/etcd-") for word in words):
            found.append(int(entry))
    return found


def main():
    sides = find_sides(optional_peers=True)
    refuse_memory(FOLDER)
    work = tempfile.mkdtemp(prefix="swarm-raft.", dir=FOLDER)
    try:
        disk = fdatasync_ms(work)
        benches = [Bench(side, sides[0].programs, f"{work}/{side.file('swarm')}") for side in sides]
        with contextlib.ExitStack() as stack:
            labs = {bench: stack.enter_context(bench.lab()) for bench in benches}
            started = benches[0].start_etcd(labs[benches[0]]) if WITH_PEERS else []
            runs = take_turns(labs)
            problems, memory, held = check(labs, runs)
        for process in started:
            process.wait()
        report(sides, disk, runs, memory, held)
        for name, found in runs.items():
            problems += refused(name, found)
    finally:
        shutil.rmtree(work, ignore_errors=True)
    if problems:
        sys.exit("\n".join(f"raft.py: {problem}" for problem in problems))


def take_turns(labs):
    """Loads all systems repeatedly in alternating order, and also the managers with requests that write nothing.

    An idle system costs little, unless a manager is still writing a snapshot from its turn. The requests that write
    nothing therefore follow the managers' turn, so that the snapshot does not affect the next system's turn.
    """
    systems = [(bench, {bench.side.label("swarm"): "swarm", bench.side.label("no write"): "ping"}) for bench in labs]
    if WITH_PEERS:
        systems.append((next(iter(labs)), {"etcd": "etcd"}))
    runs = {name: [] for _, peers in systems for name in peers}
    for turn in range(ROUNDS):
        for clients in CLIENTS:
            for bench, peers in in_order(systems, turn):
                for name, peer in peers.items():
                    runs[name] += bench.load(labs[bench], peer, 2379 if peer == "etcd" else 2376, [clients], f"load-{turn}")
    return runs


def check(labs, runs):
    """Returns the problems in the systems' states, their memory in MB, and what the managers hold."""
    problems, held = [], []
    # Measure memory first, because listing all configs raises it.
    memory = {bench.side.label("swarmd"): max(status_kb(lab.daemon(node), "VmRSS") for node in lab.nodes) / 1024
              for bench, lab in labs.items()}
    if WITH_PEERS:
        bench, lab = next(iter(labs.items()))
        memory["etcd"] = max(status_kb(pid, "VmRSS") for pid in etcd_pids(bench.work)) / 1024
        problems += check_etcd(
            lambda address, body: bench.curl(lab, f"https://{address}:2379/v3/kv/range", "--data", body), bench.addresses,
            runs["etcd"])
    for bench, lab in labs.items():
        name = bench.side.label("swarm")
        found, digest, count = check_managers(lab, runs[name])
        problems += [f"{name}: {problem}" for problem in found]
        held.append(f"{bench.side.label('configs')}: {count}, SHA-256 of the first: {digest}")
    return problems, memory, held


def medians(runs):
    """Returns the medians for each number of clients; the maximum latency and the failures cover all turns."""
    found = []
    for clients in CLIENTS:
        turns = [run for run in runs if run["clients"] == clients]
        # A turn in which nothing was acknowledged has no latencies.
        known = {key: [run[key] for run in turns if run[key] is not None]
                 for key in ("per_s", "p50_ms", "p99_ms", "max_ms", "client_cpu_s")}
        found.append({key: median(values) for key, values in known.items()} | {
            "clients": clients, "max_ms": max(known["max_ms"], default=0), "failures": sum(run["failures"] for run in turns)})
    return found


def ratios(ours, etcd):
    """Returns the median, minimum and maximum of the throughput ratios per round, whose turns are close in time."""
    found = []
    for clients in CLIENTS:
        rates = zip(*([run["per_s"] for run in runs if run["clients"] == clients] for runs in (ours, etcd)))
        of_rounds = [round(a / max(1, b), 2) for a, b in rates]
        found.append((round(median(of_rounds), 2), min(of_rounds), max(of_rounds)))
    return found


def report(sides, disk, runs, memory, held):
    found = {name: medians(turns) for name, turns in runs.items()}
    keys = ("per_s", "p50_ms", "p99_ms", "max_ms", "failures", "client_cpu_s")
    table([("clients", "", "writes/s", "p50 ms", "p99 ms", "max ms", "failed", "load's CPU s")] + [
        (clients, name, *(round(of[index][key], 3) for key in keys))
        for index, clients in enumerate(CLIENTS) for name, of in found.items()])
    print(f"resident after the load: {', '.join(f'{name} {size:.0f} MB' for name, size in memory.items())}; "
          f"4 KiB fdatasync: {disk[0]:.2f} ms, p99 {disk[1]:.2f} ms; {'; '.join(held)}")
    figures = {"clients": CLIENTS}
    for name, word in (("swarm", "ours"), ("etcd", "etcd")):
        if name in found:
            figures |= {f"{word}_{key}": [run[key] for run in found[name]] for key in ("per_s", "p99_ms")}
    if WITH_PEERS:
        figures |= zip(("ratio", "ratio_from", "ratio_to"), zip(*ratios(runs["swarm"], runs["etcd"])))
    figures |= compare(sides, {
        f"requests/s, {run['clients']} clients: {name}": run["per_s"] for name, of in found.items() for run in of})
    print(json.dumps(figures))


main()
