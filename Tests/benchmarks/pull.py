#!/usr/bin/env python3
"""pull.py PROGRAMS: measures `docker pull` of an image with LAYERS (3) layers of LAYER_MB (230) each from a local
registry. Alternates between swarmd, swarmd with --layer-images, and Docker's daemon (newest.py). Also measures
`tar` on the same layers.

The layers contain files from this machine's /usr, compressed with gzip as Docker does. Each daemon has its own registry
with the same files. ROUNDS (5) sets the pulls per daemon, and FOLDER the location of the files (below /var/tmp).
baseline.py describes BASELINE and PEERS.
"""
import hashlib
import http.client
import json
import os
import shutil
import signal
import socket
import stat
import subprocess
import sys
import tempfile
import time

from baseline import WITH_PEERS, compare, find_sides
from cluster import median, refuse_memory, setting, spread, status_kb, table
from daemons import Missing, remove_cgroups, start_docker, start_swarm

ROUNDS = setting("ROUNDS", 5, 1)
LAYERS = setting("LAYERS", 3, 2)
LAYER_BYTES = setting("LAYER_MB", 230, 10) * 1000 * 1000
FOLDER = os.environ.get("FOLDER", "/var/tmp")
SOURCES = ["/usr/share", "/usr/include", "/usr/lib/python3", "/usr/lib"]
# Larger files are skipped, because they would hide the per-file cost.
LARGEST_FILE = 20 * 1000 * 1000
REGISTRY_PORT = 5000
IMAGE = f"127.0.0.1:{REGISTRY_PORT}/bench:1"
MANIFEST = "application/vnd.docker.distribution.manifest.v2+json"


# --- the image ---------------------------------------------------------------------------------------------------------


def members():
    """Folders and files below SOURCES, each once, with their sizes."""
    seen = set()
    for source in SOURCES:
        for folder, folders, files in os.walk(source):
            folders.sort()
            if folder in seen:
                continue
            seen.add(folder)
            yield folder, 0
            for name in sorted(files):
                path = os.path.join(folder, name)
                status = os.lstat(path)
                if stat.S_ISREG(status.st_mode) and status.st_size <= LARGEST_FILE or stat.S_ISLNK(status.st_mode):
                    yield path, status.st_size


def layer_names():
    """Returns a list of paths per layer, for tar. A layer also includes the parents of its directories."""
    layers, names, size = [], [], 0
    for path, bytes_ in members():
        if not names:
            above = os.path.dirname(path)
            while above != "/":
                names.insert(0, above)
                above = os.path.dirname(above)
        names.append(path)
        size += bytes_
        if size >= LAYER_BYTES:
            layers.append(names)
            names, size = [], 0
            if len(layers) == LAYERS:
                return layers
    sys.exit(f"pull.py: this machine has not enough files below {' '.join(SOURCES)}: LAYER_MB={LAYER_BYTES // 1000000} is too much")


def digest(path):
    with open(path, "rb") as file:
        return "sha256:" + hashlib.file_digest(file, "sha256").hexdigest()


def make_layers(folder):
    """Compresses the layers in parallel. Returns them with their diff ids, and the number of files."""
    layers, running, count = [], [], 0
    for number, names in enumerate(layer_names()):
        path = f"{folder}/layer{number}"
        with open(f"{path}.names", "wb") as file:
            file.write(b"".join(os.fsencode(name[1:]) + b"\0" for name in names))
        count += len(names)
        subprocess.run(["tar", "--create", "--directory", "/", "--no-recursion", "--null", "--files-from", f"{path}.names",
                        "--format=gnu", "--file", f"{path}.tar"], check=True)
        running.append(subprocess.Popen(["gzip", "--keep", "--no-name", f"{path}.tar"]))
        layers.append(f"{path}.tar")
    diff_ids = [digest(path) for path in layers]
    for process in running:
        if process.wait() != 0:
            raise RuntimeError("gzip has failed")
    plain = sum(os.path.getsize(path) for path in layers)
    for path in layers:
        os.unlink(path)
    return [f"{path}.gz" for path in layers], diff_ids, count, plain


class Push:
    """Uploads to a registry that this object starts on a free port."""

    def __init__(self, folder):
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", 0))
            port = probe.getsockname()[1]
        self.process = subprocess.Popen(registry(folder, port), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        for _ in range(200):
            try:
                self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
                self.connection.connect()
                return
            except OSError:
                time.sleep(0.05)
        raise RuntimeError("docker-registry does not listen")

    def send(self, method, path, body=None, **headers):
        self.connection.request(method, path, body, {name.replace("_", "-"): value for name, value in headers.items()})
        answer = self.connection.getresponse()
        text = answer.read()
        if answer.status >= 300:
            raise RuntimeError(f"{method} {path}: {answer.status} {text.decode(errors='replace')[:300]}")
        return answer

    def blob(self, body, name):
        place = self.send("POST", "/v2/bench/blobs/uploads/").getheader("Location")
        path = place[place.index("/v2/"):]
        self.send("PUT", f"{path}{'&' if '?' in path else '?'}digest={name}", body)

    def image(self, layers, diff_ids):
        config = json.dumps({
            "architecture": {"x86_64": "amd64", "aarch64": "arm64"}.get(os.uname().machine, os.uname().machine), "os": "linux",
            "rootfs": {"type": "layers", "diff_ids": diff_ids}, "config": {}}).encode()
        config_name = "sha256:" + hashlib.sha256(config).hexdigest()
        self.blob(config, config_name)
        described = []
        for path in layers:
            name = digest(path)
            with open(path, "rb") as file:
                self.blob(file.read(), name)
            described.append({"mediaType": "application/vnd.docker.image.rootfs.diff.tar.gzip", "digest": name,
                              "size": os.path.getsize(path)})
        manifest = {"schemaVersion": 2, "mediaType": MANIFEST, "layers": described, "config": {
            "mediaType": "application/vnd.docker.container.image.v1+json", "digest": config_name, "size": len(config)}}
        self.send("PUT", "/v2/bench/manifests/1", json.dumps(manifest).encode(), Content_Type=MANIFEST)

    def end(self):
        self.process.kill()
        self.process.wait()


def registry(folder, port):
    """The command that serves the folder's registry at a port of loopback."""
    path = f"{folder}/registry.{port}.yml"
    with open(path, "w") as file:
        file.write(f"version: 0.1\nlog: {{level: error}}\nstorage: {{filesystem: {{rootdirectory: {folder}/registry}}}}\n"
                   f"http: {{addr: \"127.0.0.1:{port}\"}}\n")
    return ["docker-registry", "serve", path]


# --- measured ----------------------------------------------------------------------------------------------------------


def timed(run):
    """Returns the seconds until `run` returns, and until its writes are on disk. Earlier writes are flushed first and
    do not count."""
    os.sync()
    started = time.monotonic()
    run()
    ended = time.monotonic()
    os.sync()
    return ended - started, time.monotonic() - started


def pull(daemon):
    figures = timed(lambda: daemon.must("docker", "pull", "--quiet", IMAGE))
    daemon.must("docker", "rmi", IMAGE)
    return figures


def unpack(layers, folder, at_once):
    """With tar and gzip: one layer after the other, or all at the same time."""
    places = []
    for number in range(len(layers)):
        places.append(f"{folder}/unpacked{number}")
        os.makedirs(places[-1])

    def run():
        running = []
        for path, place in zip(layers, places):
            process = subprocess.Popen(["tar", "--extract", "--gzip", "--directory", place, "--file", path])
            running.append(process)
            if not at_once:
                process.wait()
        if any(process.wait() != 0 for process in running):
            raise RuntimeError("tar has failed")

    figures = timed(run)
    for place in places:
        shutil.rmtree(place)
    return figures


def pid_of(program, argument):
    """The process of a program that was started with an argument."""
    for name in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{name}/cmdline", "rb") as file:
                words = file.read().decode(errors="replace").split("\0")
        except OSError:
            continue
        if os.path.basename(words[0]) == program and argument in words:
            return int(name)
    raise RuntimeError(f"{program} does not run")


def measure(sides, folder):
    layers, diff_ids, count, plain = make_layers(folder)
    push = Push(folder)
    try:
        push.image(layers, diff_ids)
    finally:
        push.end()
    compressed = sum(os.path.getsize(path) for path in layers)
    print(f"{len(layers)} layers, {compressed / 1e6:.0f} MB compressed, {plain / 1e6:.0f} MB, {count:,} files and folders", file=sys.stderr)
    beside = registry(folder, REGISTRY_PORT)
    daemons = {
        side.label(f"docker pull, {' '.join(['swarmd', *options])}"): start_swarm(side.programs, folder, side.file(name), options, beside)
        for name, options in (("swarm", []), ("images", ["--layer-images"])) for side in sides}
    if WITH_PEERS:
        daemons["docker pull, dockerd"] = start_docker(folder, beside, is_newest=True)
    try:
        subjects = {}
        for name, daemon in daemons.items():
            try:
                daemon.wait()
                subjects[name] = lambda daemon=daemon: pull(daemon)
            except Missing as reason:
                print(f"without {daemon.name}: {reason}", file=sys.stderr)
        subjects["tar, one layer after the other"] = lambda: unpack(layers, folder, False)
        subjects["tar, all layers at once"] = lambda: unpack(layers, folder, True)
        figures = {name: [] for name in subjects}
        for number in range(ROUNDS):
            for name in list(subjects)[::1 if number % 2 == 0 else -1]:
                figures[name].append(subjects[name]())
        return figures, status_kb(pid_of("swarmd", f"{folder}/swarm"), "VmHWM"), compressed, plain, count
    finally:
        for daemon in daemons.values():
            daemon.end()
        remove_cgroups()


def main():
    sides = find_sides(optional_peers=True)
    refuse_memory(FOLDER)
    for name in ["docker", "docker-registry"]:
        if not shutil.which(name):
            sys.exit(f"pull.py: there is no {name} here: make bench-deps, and Docker's client")
    # Stop the daemons on SIGTERM too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("pull.py: ended"))
    folder = tempfile.mkdtemp(prefix="swarm-bench-pull.", dir=FOLDER)
    try:
        figures, memory, compressed, plain, count = measure(sides, folder)
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    rows = [("by", "s: range (median)", "with the disk")]
    for name, values in figures.items():
        rows.append((name, spread([value[0] for value in values], 2), spread([value[1] for value in values], 2)))
    table(rows)
    medians = {name: round(median([value[0] for value in values]), 2) for name, values in figures.items()}

    def ratio(own):
        peer = medians.get("docker pull, dockerd")
        return round(peer / medians[own], 2) if peer and own in medians else None

    baseline = compare(sides, {f"p50 s: {name}": median([value[0] for value in values]) for name, values in figures.items()})
    print(json.dumps({
        "rounds": ROUNDS, "compressed_mb": compressed // 10**6, "plain_mb": plain // 10**6, "files": count, "median_s": medians,
        "ratio": ratio("docker pull, swarmd"), "ratio_layer_images": ratio("docker pull, swarmd --layer-images"),
        "swarmd_peak_mb": memory // 1024, **baseline,
    }))


main()
