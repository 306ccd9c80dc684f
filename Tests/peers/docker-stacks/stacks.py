#!/usr/bin/env python3
"""Compares how Docker's client and swarmctl interpret compose files.

    stacks.py record                    ask `docker` for each file, and write its answers beside this script
    stacks.py compare FILE              compare swarmctl's answers, which DockerStackTests wrote into FILE
    stacks.py compare-config FILE       also let Docker read what `stack config` prints
    stacks.py has-docker                exit with 0 if `docker` is the version whose answers are recorded
    stacks.py show FOLDER/NAME.yml      print what Docker asks of the API for one file

Answers are stored as hashes, because the files belong to third parties. Intended differences are listed in MEANT.
"""
import fnmatch, hashlib, http.server, json, pathlib, re, shutil, socketserver, subprocess, sys, tempfile, threading
import urllib.parse

HERE = pathlib.Path(__file__).resolve().parent
ANSWERS = HERE / "answers.txt"
STACK = "corpus"
# The base of relative paths for both clients, and the content of every file that a compose file refers to.
FOLDER = "/srv/corpus"
CONTENT = "KEY=value\n"
# Variables that some of the files require.
VARIABLES = {
    "HOME": "/root", "USERNAME": "u", "HASHED_PASSWORD": "p", "DOMAIN": "d.example", "EMAIL": "e", "ADMIN_USER": "a"}

# Intended differences: shell patterns for the file and for kind/object/field, and the reason.
MEANT = [
    ("*", "*/*/EndpointSpec.Mode", "names lead to tasks' addresses unless a stack asks for vip: docs/apps/networks.md"),
    ("*", "*/*/TaskTemplate.ContainerSpec.HostConfig.*", "keys that Docker ignores: docs/reference/compose.md"),
    ("*", "*/*/RollbackConfig.FailureAction", "a rollback that fails pauses, and SwarmKit has no other way"),
    ("deploy.yml", "*/corpus_restart-no/TaskTemplate.RestartPolicy.Condition", "Docker restarts it all the same"),
    ("*", "*/corpus_*job/TaskTemplate.RestartPolicy.Condition", "what the API takes for jobs where nothing is said"),
    ("values.yml", "*/corpus_empty/TaskTemplate.ContainerSpec.Command", "Docker's stacks keep the image's entrypoint"),
    ("mounts.yml", "*/corpus_tmpfs/*.Mounts", "Docker ignores tmpfs"),
    ("values.yml", "updates/corpus_environment/*.Image", "Docker leaves a digest that is not the file's"),
    ("030-*", "*/corpus_attractions/TaskTemplate.Networks", "Docker ignores container_name"),
    ("030-*", "*/corpus_*review/TaskTemplate.Networks", "Docker ignores container_name"),
    ("082-*", "*/corpus_app/TaskTemplate.Networks", "Docker ignores container_name"),
    ("ports.yml", "*/corpus_address/EndpointSpec.Ports", "Docker publishes on all addresses"),
    *((f"{number}-*", "networks/*/Attachable", "a service binds the API's socket: docs/apps/networks.md")
      for number in "016 018 022 026 032 046 048 084".split()),
    ("numbers.yml", "*", "numbers and dates are as written: 1.10 stays 1.10"),
    ("090-*", "*", "volumes: [volume1] is no path, which Docker's managers find out"),
    ("110-*", "*", "node.id == nothing, likewise"),
    ("030-*", "config", "a build's folder is written out, for a text that may lie elsewhere"),
    ("046-*", "config", "likewise"),
    ("094-*", "*", "its paths lead above the folder of the stack, which is another one for each client"),
]

# The API's defaults for omitted fields.
USUAL = {
    "Driver": "overlay", "IPAM.Driver": "default", "EndpointSpec.Ports.Protocol": "tcp", "EndpointSpec.Ports.PublishMode": "ingress",
    "Mode.Replicated.Replicas": 1, "Mode.ReplicatedJob.MaxConcurrent": 1, "Mode.ReplicatedJob.TotalCompletions": 1,
    "TaskTemplate.Runtime": "container", "TaskTemplate.LogDriver.Name": "json-file",
    "TaskTemplate.RestartPolicy.Condition": "any", "TaskTemplate.RestartPolicy.Delay": 5 * 10**9,
    "TaskTemplate.ContainerSpec.StopGracePeriod": 10 * 10**9,
    "TaskTemplate.ContainerSpec.Mounts.BindOptions.Propagation": "rprivate",
    "TaskTemplate.ContainerSpec.Mounts.TmpfsOptions.Mode": 0o1777,
    "TaskTemplate.ContainerSpec.Mounts.VolumeOptions.DriverConfig.Name": "local"}
for config in "UpdateConfig", "RollbackConfig":
    USUAL |= {
        f"{config}.Parallelism": 1, f"{config}.FailureAction": "pause", f"{config}.Monitor": 5 * 10**9,
        f"{config}.Order": "stop-first"}

# Maps whose keys are the user's.
MAPS = {"Labels", "Options", "Sysctls"}
# Lists whose order means something.
ORDERED = {"Args", "Command", "Test"}
# Ids differ between runs; the names next to them are compared instead.
IDS = {"SecretID", "ConfigID"}


def image(name):
    """As Docker's client writes it: `docker.io/library/redis` is `redis:latest`."""
    name, *digest = re.sub(r"^(index\.)?docker\.io/(library/)?", "", name).split("@")
    return "@".join([name if ":" in name.split("/")[-1] else name + ":latest", *digest])


def path(text): return text.rstrip("/") or text[:1]


def unversioned(name):
    """Strips the content hash that swarmctl appends to secret and config names to trigger service updates
    (docs/reference/behaviour.md)."""
    return re.sub(r"-[0-9a-f]{8}$", "", name)


# Normalizes equivalent spellings.
SPELLINGS = {
    "Image": image, "Source": path, "Target": path, "SecretName": unversioned, "ConfigName": unversioned,
    "Constraints": lambda texts: [re.sub(r"\s*([!=]=)\s*", r"\1", text) for text in texts],
    # Drop swarmctl's own labels: the content hash of a config with a user-given name, and the mode in which a service's
    # name resolves (docs/apps/networks.md), the group of services that share files (docs/data/volumes.md), and the
    # alias that comes from container_name.
    "Labels": lambda labels: {name: text for name, text in labels.items()
                              if name not in ("swarm.stack.content", "swarm.names", "swarm.stack.group",
                                              "swarm.stack.create", "swarm.stack.relative",
                                              "swarm.stack.container-name")},
    "Configs": lambda uses: [{**use, "File": {**use["File"], "Name": "/" + use["File"]["Name"].lstrip("/")}} for use in uses]}


def says_nothing(value, place):
    """Whether a value is a Go zero value. Exceptions: a mode, whose key alone has meaning, and a 0 where the API has
    another default."""
    if value is None or place.startswith("Mode."): return value is None
    return not value and not (type(value) is int and place in USUAL)


def cleaned(value, place=""):
    """Removes zero values and defaults."""
    key = place.rpartition(".")[2]
    if isinstance(value, list):
        items = [cleaned(item, place) for item in (SPELLINGS[key](value) if key in SPELLINGS else value)]
        return items if key in ORDERED else sorted(items, key=json.dumps)
    if isinstance(value, str): return SPELLINGS[key](value) if key in SPELLINGS and value else value
    if not isinstance(value, dict): return value
    if key in MAPS: return SPELLINGS[key](value) if key in SPELLINGS else value
    members = {}
    for name, member in sorted(value.items()):
        inner = f"{place}.{name}" if place else name
        member = None if name in IDS else cleaned(member, inner)
        if not says_nothing(member, inner) and USUAL.get(inner) != member: members[name] = member
    return members


def fields(value, path=""):
    """Returns each scalar, list and user-keyed map by its path."""
    found = {}
    for name, member in value.items():
        inner = f"{path}.{name}" if path else name
        if isinstance(member, dict) and member and name not in MAPS:
            found.update(fields(member, inner))
        else:
            found[inner] = member
    return found


def digest(value):
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:5]


# Docker's client, and a mock API that accepts and stores everything.

def pinned(service):
    """Returns the service as the managers would later store it."""
    task = service["TaskTemplate"]
    container = {**task["ContainerSpec"], "Image": task["ContainerSpec"]["Image"].split("@")[0] + "@sha256:" + "1" * 64}
    return {**service, "TaskTemplate": {**task, "ContainerSpec": container, "ForceUpdate": 3}}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def address_string(self): return ""
    def log_message(self, *_): pass

    def answer(self, value, status=200):
        body = json.dumps(value).encode()
        self.send_response(status)
        for name, text in (("Content-Type", "application/json"), ("Api-Version", "1.50"), ("Ostype", "linux")):
            self.send_header(name, text)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command != "HEAD": self.wfile.write(body)

    def parts(self):
        """The path without the version, and the query's filters."""
        url = urllib.parse.urlsplit(self.path)
        query = urllib.parse.parse_qs(url.query)
        path = [urllib.parse.unquote(part) for part in url.path.split("/")[1:]]
        return path[1:] if re.fullmatch(r"v[\d.]+", path[0]) else path, json.loads(query.get("filters", ["{}"])[0])

    def do_HEAD(self): self.answer("OK")

    def do_GET(self):
        made = self.server.requests | self.server.former
        match self.parts():
            case ["_ping"], _: self.answer("OK")
            case ["info"], _: self.answer({"Swarm": {"LocalNodeState": "active", "ControlAvailable": True}})
            case ["version"], _: self.answer({"ApiVersion": "1.50", "MinAPIVersion": "1.24"})
            # Every external network is there.
            case ["networks", name], _: self.answer({"Name": name, "Id": name, "Scope": "swarm", "Driver": "overlay"})
            case [("secrets" | "configs") as kind, name], _:
                found = (kind, name) in made
                self.answer({"ID": name, "Spec": {"Name": name}} if found else {"message": "none"}, 200 if found else 404)
            case [("secrets" | "configs")], filters:
                self.answer([{"ID": name, "Spec": {"Name": name}} for name in filters.get("name", [])])
            case ["services"], _:
                self.answer([
                    {"ID": name, "Version": {"Index": 7}, "Spec": pinned(body)}
                    for (kind, name), body in self.server.former.items() if kind == "services"])
            case ["networks"], _: self.answer([])
            case _: self.answer({"message": f"no answer to {self.path}"}, 404)

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length") or 0)))
        parts, _ = self.parts()
        self.server.requests["updates" if parts[-1] == "update" else parts[0], body["Name"]] = body
        self.answer({"Id": body["Name"], "ID": body["Name"]}, 201)


class Server(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
    daemon_threads = True
    # Keyed by kind and name. Objects from an earlier deployment still exist.
    requests, former = {}, {}


class Refused(Exception): pass


def docker(*arguments, folder, server=None):
    """Returns docker's output; the server records its requests."""
    host = f"unix://{server.server_address}" if server else "unix://none"
    environment = {"PATH": "/usr/bin:/bin", "DOCKER_CONFIG": str(folder), "DOCKER_HOST": host, **VARIABLES}
    while True:
        if server: server.requests = {}
        done = subprocess.run(
            [shutil.which("docker"), *arguments], cwd=folder, env=environment, capture_output=True, text=True, timeout=60)
        if not done.returncode: return done.stdout.replace(str(folder), FOLDER)
        # The corpus lacks the files that a stack refers to, so create them on demand.
        missing = re.search(r"(?:open|stat) (\S+): no such file or directory", done.stderr)
        path = missing and (folder / missing[1]).resolve()
        if not path or path.exists() or not path.is_relative_to(folder):
            raise Refused(done.stderr.strip().splitlines()[-1].replace(str(folder), FOLDER))
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(CONTENT)


def comparable(config):
    """Normalizes the output of `docker stack config`: drops `x-` sections, which swarmctl omits after resolving
    aliases, and the paths of env files, whose values both write out."""
    config = re.sub(r"(?m)^x-.*\n(?:[ -].*\n)*", "", config)
    return re.sub(r"(?m)^ +env_file:\n(?: +- .*\n)+", "", config)


def printed(text):
    """Returns the output of `docker stack config` for a text, or the reason for its refusal."""
    with tempfile.TemporaryDirectory() as scratch:
        folder = pathlib.Path(scratch).resolve()
        (folder / "compose.yml").write_text(text.replace(FOLDER, str(folder)))
        try: return docker("stack", "config", "-c", "compose.yml", folder=folder)
        except Refused as refusal: return f"refused: {refusal}"


def version():
    if not shutil.which("docker"): return None
    return subprocess.run(["docker", "--version"], capture_output=True, text=True).stdout.strip()


def asked(file):
    """What `docker stack config` prints, and the requests of `docker stack deploy`."""
    with tempfile.TemporaryDirectory() as scratch:
        folder = pathlib.Path(scratch).resolve() / "project"
        folder.mkdir()
        shutil.copy(file, folder)
        with Server(str(folder.parent / "api.sock"), Handler) as server:
            threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
            try:
                config = docker("stack", "config", "-c", file.name, folder=folder)
                deploy = ["stack", "deploy", "-c", file.name, "--resolve-image", "never", "--detach=true", STACK]
                docker(*deploy, folder=folder, server=server)
                requests = server.requests
                # For this project's files, also record the requests of a second deployment.
                if file.parent == HERE / "files":
                    server.former = requests
                    docker(*deploy, folder=folder, server=server)
                    requests = requests | {key: body for key, body in server.requests.items() if "TaskTemplate" in body}
            finally: server.shutdown()
            text = json.dumps(list(requests.items())).replace(str(folder), FOLDER)
            return config, {(kind, name): cleaned(body) for (kind, name), body in json.loads(text)}


def record(folders):
    for folder in folders:
        if not folder.is_dir(): sys.exit(f"{folder} is missing, and its recorded answers would be lost: provide it first")
    lines = [f"# {version()}, recorded by stacks.py: a file, then what is asked for, each field with its hash."]
    for file in sorted(file for folder in folders for file in pathlib.Path(folder).glob("*.yml")):
        try: config, requests = asked(file)
        except Refused as refusal:
            lines.append(f"{file.name} refused")
            print(f"{file.name}: {refusal}")
            continue
        lines.append(f"{file.name} {digest(comparable(config))}")
        for (kind, name), body in sorted(requests.items()):
            texts = [f"{path}={digest(value)}" for path, value in fields(body).items() if path != "Name"]
            lines.append(" ".join([f" {kind} {name}"] + texts).replace("TaskTemplate.", "T.").replace("T.ContainerSpec.", "C."))
    ANSWERS.write_text("\n".join(lines) + "\n")


def recorded():
    """Returns, by file name, the digest of its config and the field digests by kind and name; None if Docker refuses
    the file."""
    answers = {}
    for line in ANSWERS.read_text().splitlines()[1:]:
        first, second, *rest = line.split()
        if not line.startswith(" "):
            objects = {}
            answers[first] = None if second == "refused" else (second, objects)
            continue
        texts = (text.replace("C.", "T.ContainerSpec.", 1) if text.startswith("C.") else text for text in rest)
        texts = (text.replace("T.", "TaskTemplate.", 1) if text.startswith("T.") else text for text in texts)
        objects[first, second] = dict(text.split("=") for text in texts)
    return answers


def differences(answer, objects, asks):
    """Yields kind/object/field and swarmctl's value wherever its requests differ from Docker's.

    `asks`: whether to also pass the output of `stack config` to Docker."""
    config, theirs = answer
    text = objects.pop(("config", ""), None)
    if asks and text is not None:
        text = printed(text)
        if text.startswith("refused"): yield "config", f"Docker does not take what `stack config` prints: {text}"
        elif digest(comparable(text)) != config: yield "config", "Docker reads what `stack config` prints otherwise than the file"
    for key in sorted(theirs.keys() | objects.keys()):
        place = "/".join(key)
        if key not in objects: yield place, "is not asked for"
        elif key not in theirs: yield place, f"is swarmctl's alone: {json.dumps(objects[key])[:200]}"
        else:
            own = {path: value for path, value in fields(cleaned(objects[key])).items() if path != "Name"}
            for path in sorted(own.keys() | theirs[key].keys()):
                if path not in own: yield f"{place}/{path}", "is missing"
                elif theirs[key].get(path) != digest(own[path]): yield f"{place}/{path}", json.dumps(own[path])


def compare(file, asks):
    """Each line of the file is a JSON list: a compose file, a kind, an object's name, and the object."""
    files = {}
    for line in open(file):
        name, kind, object_name, body = json.loads(line)
        files.setdefault(name, {})[kind, unversioned(object_name)] = body
    answers, count, met = recorded(), 0, set()
    for name, objects in files.items():
        if name not in answers: sys.exit(f"{name} is new: run `stacks.py record`")
        # swarmctl may accept files that Docker refuses.
        if answers[name] is None: continue
        for place, what in differences(answers[name], objects, asks):
            reasons = {
                meant for meant in MEANT if fnmatch.fnmatch(name, meant[0]) and fnmatch.fnmatch(place, meant[1])}
            met |= reasons
            if reasons: continue
            count += 1
            print(f"{name}: {place}: {what}")
    # Some intended differences occur only in third-party files, which not every machine has.
    for meant in MEANT if files.keys() >= answers.keys() else []:
        if meant in met or not fnmatch.filter(files, meant[0]) or not asks and meant[1] == "config": continue
        count += 1
        print(f"there is no such difference any more: {meant}")
    sys.exit(1 if count else 0)


def show(file):
    config, requests = asked(pathlib.Path(file))
    print(config)
    for (kind, name), body in sorted(requests.items()): print(kind, name, json.dumps(body, indent=2))


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["record"]: record([HERE / "files", HERE.parents[3] / "shared/compose-corpus"])
        case ["compare", file]: compare(file, asks=False)
        case ["compare-config", file]: compare(file, asks=True)
        case ["has-docker"]: sys.exit(not ANSWERS.read_text().startswith(f"# {version()},"))
        case ["show", file]: show(file)
        case _: sys.exit(__doc__)
