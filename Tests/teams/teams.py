#!/usr/bin/python3
"""Two teams share a lab of a manager and a worker: red deploys with swarmctl, blue with Docker's CLI.

Each has a key of its own and works from outside of the cluster. Run it as root through Tests/scripts/inside.sh.
With --shop, the teams deploy the application in that folder instead; Tests/scripts/shop.sh prepares it.
"""

import argparse
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path

CORPUS = Path("../shared/compose-corpus").resolve()
WORK = Path("/mnt/work")
BUILDX = Path(".build/docker-clients/config/cli-plugins/docker-buildx")
NETWORK = "10.66.52"
WAIT_SECONDS = 120
BUILD_SECONDS = 1200
STACK_LABEL = "com.docker.stack.namespace"
LIFT = re.compile(r"An administrator can allow this: swarmctl (stack allow .*)")
APP = """
services:
  web:
    image: TEAM/web:1
    build: .
    command: sh -c 'cp /run/secrets/word /data/index.html && exec httpd -f -p 80 -h /data'
    init: true
    ports: ["PORT:80"]
    secrets: [word]
    volumes: ["a_data:/data"]
secrets:
  word: {file: word.txt}
volumes:
  a_data: {}
"""
# Additions to a service and to its file, with the exceptions that they need.
TRAPS = [
    ("volumes: ['v:/v']", "volumes: {v: {name: blue_a_data}}", "--volume blue_a_data"),
    ("volumes: ['v:/v']", "volumes: {v: {name: red_x_data}}", "--volume red_x_data"),
    (
        "volumes: ['v:/v']",
        "volumes: {v: {driver_opts: {type: none, o: bind, device: /mnt/work}}}",
        "--volume-driver bind:/mnt/work",
    ),
    ("volumes: ['v:/v']", "volumes: {v: {labels: {swarm.backup: /mnt/work/backup}}}", "--backup /mnt/work/backup"),
    ("volumes: ['/mnt/work:/v']", "", "--bind /mnt/work"),
    ("networks: [n]", "networks: {n: {external: true, name: blue_default}}", "--network blue_default"),
    ("networks: [n]", "networks: {n: {external: true, name: host}}", "--network host"),
    ("secrets: [s]", "secrets: {s: {external: true, name: blue_word}}", "--secret blue_word"),
    ("ports: ['9999:80']", "", "--port 9999"),
    ("deploy: {labels: {swarm.http: blue.test, swarm.http.port: '80'}}", "", "--http-host blue.test"),
    ("logging: {driver: syslog, options: {syslog-address: 'tcp://127.0.0.1:1'}}", "", "--log-driver syslog"),
    ("cap_add: [SYS_ADMIN]", "", "--capability SYS_ADMIN"),
    ("privileged: true", "", "--setting privileged"),
    ("deploy: {placement: {constraints: [node.role == manager]}}", "", "--managers"),
    ("deploy: {replicas: 100}", "", "--replicas 101"),
    ("image: blue/web:1", "", "--image blue/web"),
]
# The variables that files of the corpus require.
VARIABLES = {"USERNAME": "u", "HASHED_PASSWORD": "p", "DOMAIN": "d.example", "EMAIL": "e", "ADMIN_USER": "a"}


class Skipped(Exception):
    pass


def attempt(*command, **options):
    options = {"input": "", "timeout": WAIT_SECONDS, "cwd": WORK} | options
    words = [str(word) for word in command]
    return subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, **options)


def run(*command, **options):
    result = attempt(*command, **options)
    assert result.returncode == 0, f"{command}: status {result.returncode}\n{result.stdout}"
    return result.stdout.strip()


def refused(text, *command, **options):
    result = attempt(*command, **options)
    assert result.returncode != 0 and text in result.stdout, f"{command}: no {text!r}\n{result.stdout}"


def wait_for(what, condition):
    deadline = time.monotonic() + WAIT_SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"not within {WAIT_SECONDS} s: {what}"
        time.sleep(0.2)


def outside(*command):
    return ("swarmctl", "lab", "exec", "--dir", os.environ["TEAMS_LAB"], "outside", "--", *command)


def admin(*words):
    return ("swarmctl", "-H", f"unix://{os.environ['TEAMS_LAB']}/n1/swarm.sock", *words)


def red(*words):
    return outside("swarmctl", "--context", "red", *words)


def blue(*words):
    return outside("docker", "--context", "blue", *words)


def fetch(port, path="", *options):
    address = run(*admin("info", "--format", "{{.Swarm.NodeAddr}}"))
    return attempt(*outside("curl", "-fsS", "-m", "15", *options, f"http://{address}:{port}/{path}"))


def lift(*command, **options):
    """Runs a command that must be refused, and then, as the administrator, the command that the refusal names."""
    result = attempt(*command, **options)
    found = LIFT.search(result.stdout)
    assert result.returncode != 0 and found, f"{command} is not refused with a command:\n{result.stdout}"
    run(*admin(*shlex.split(found[1])))
    return found[1]


def state():
    versions = [
        (service["ID"], service["Spec"])
        for service in json.loads(run(*admin("service", "inspect", *run(*admin("service", "ls", "-q")).split())))
    ]
    return versions, [run(*admin(kind, "ls", "-q")) for kind in ("network", "secret", "config")]


def nodes_of(stack):
    return set(run(*admin("stack", "ps", stack, "--filter", "desired-state=running", "--format", "{{.Node}}")).split())


def start_lab():
    lab = ("--dir", os.environ["TEAMS_LAB"], "--managers", "1", "--workers", "1", "--prefix", NETWORK)
    run("swarmctl", "lab", "up", *lab, timeout=2 * WAIT_SECONDS)
    for team in ("red", "blue"):
        invitation = run(*admin("user", "add", team, "-q", "--deploy", team))
        run(*outside("swarmctl", "context", "add", team, invitation.splitlines()[-1]))


def teams_deploy_side_by_side():
    for team, port in (("red", 8081), ("blue", 8082)):
        folder = WORK / team
        folder.mkdir()
        shutil.copy(shutil.which("busybox"), folder)
        dockerfile = 'FROM scratch\nCOPY busybox /bin/\nRUN ["/bin/busybox", "--install", "-s", "/bin"]\n'
        (folder / "Dockerfile").write_text(dockerfile + f"LABEL team={team}\n")
        (folder / "word.txt").write_text(team)
        (folder / "compose.yml").write_text(APP.replace("TEAM", team).replace("PORT", str(port)))
    deploy = red("stack", "deploy", "-c", WORK / "red/compose.yml", "red")
    assert lift(*deploy) == "stack allow red --port 8081"
    assert "red_" not in run(*admin("network", "ls")) + run(*admin("secret", "ls"))
    run(*deploy)
    run(*blue("build", "-t", "blue/web:1", WORK / "blue"))
    deploy = blue("stack", "deploy", "--detach=true", "-c", WORK / "blue/compose.yml", "blue")
    assert lift(*deploy) == "stack allow blue --port 8082"
    run(*deploy)
    wait_for("both teams' pages", lambda: (fetch(8081).stdout, fetch(8082).stdout) == ("red", "blue"))
    assert nodes_of("red") == nodes_of("blue") == {"n2"}
    assert "Nothing would change" in run(*red("stack", "diff", "-c", WORK / "red/compose.yml", "red"))


def each_trap_is_refused():
    run(*admin("stack", "allow", "red_x", "--port", "1"))
    before = state()
    for service, top, needed in TRAPS:
        image = "" if service.startswith("image") else "image: red/web:1, "
        file = WORK / "trap.yml"
        file.write_text(f"services:\n  trap: {{{image}{service}}}\n{top}\n")
        refused(f"swarmctl stack allow red {needed}", *red("stack", "deploy", "-c", file, "red"))
    # An administrator can give each of these, here to a stack that nobody deploys.
    for _, _, needed in TRAPS:
        assert needed in run(*admin("stack", "allow", "idle", *needed.split()))
    assert "'*.idle.test'" in run(*admin("stack", "allow", "idle", "--host", "*.idle.test"))
    run(*admin("stack", "allow", "idle", "--remove-all"))
    # Docker's CLI asks nothing beforehand, so these reach the check of the write itself.
    create = ("service", "create", "-d", "--no-resolve-image", "--label", f"{STACK_LABEL}=blue", "--name")
    for needed, *options in [
        ("--volume red_a_data", "blue_x", "--mount", "src=red_a_data,dst=/v"),
        ("--bind /mnt/work", "blue_x", "--mount", "type=bind,src=/mnt/work,dst=/v"),
        ("--network host", "blue_x", "--network", "host"),
        ("--name red_x", "red_x"),
    ]:
        refused(f"stack allow blue {needed}", *blue(*create, *options, "blue/web:1"))
    refused("--capability SYS_ADMIN", *blue("service", "update", "-d", "--cap-add", "SYS_ADMIN", "blue_web"))
    refused("--replicas 101", *blue("service", "scale", "-d", "blue_web=101"))
    refused(STACK_LABEL, *blue("service", "update", "-d", "--label-add", f"{STACK_LABEL}=red", "blue_web"))
    refused("--name red_new", *blue("secret", "create", "--label", f"{STACK_LABEL}=blue", "red_new", "-"), input="a")
    refused(STACK_LABEL, *blue("network", "create", "-d", "overlay", "plain"))
    refused("administrator", *red("stack", "allow", "red", "--bind", "/"))
    refused("the right to deploy the stack blue", *red("stack", "rm", "blue"))
    refused("would stop blue_web, red_web", *admin("node", "promote", "n2"))
    assert state() == before


def a_rollback_is_checked_like_an_update():
    bind = ("--mount-add", "type=bind,src=/mnt/work/red,dst=/v")
    assert lift(*red("service", "update", "-d", *bind, "red_web")) == "stack allow red --bind /mnt/work/red"
    # A revision that is replaced before its task serves may count as failed, and a rollback would skip it.
    run(*red("service", "update", "--update-monitor", "1s", *bind, "red_web"))
    run(*red("stack", "deploy", "-d", "-c", WORK / "red/compose.yml", "red"))
    run(*admin("stack", "allow", "red", "--remove", "--bind", "/mnt/work/red"))
    refused("--bind /mnt/work/red", *red("service", "rollback", "-d", "red_web"))
    refused("--bind /mnt/work/red", *red("stack", "rollback", "-d", "red"))
    assert "--bind" not in run(*red("stack", "allow", "red"))


def a_running_stack_is_handed_over():
    file = WORK / "old.yml"
    file.write_text(
        "services:\n  web: {image: 'red/web:1', command: sleep 3600, init: true, volumes: ['/etc:/v:ro', 'v:/d'],\n"
        "    deploy: {placement: {constraints: [node.role == manager]}}}\nvolumes: {v: {name: data}}\n"
    )
    run(*admin("stack", "deploy", "-c", file, "old"))
    invitation = run(*admin("user", "add", "heir", "-q", "--deploy", "old"))
    run(*outside("swarmctl", "context", "add", "heir", invitation.splitlines()[-1]))
    scale = outside("swarmctl", "--context", "heir", "service", "scale", "old_web=2")
    refused("is refused", *scale)
    listed = run(*admin("stack", "allow", "old", "--as-it-runs"))
    assert "with --bind /etc:ro, the deployers of old can become root" in listed, listed
    run(*scale)
    assert nodes_of("old") == {"n1"}
    assert "stays, but deployers cannot deploy it" in run(*admin("stack", "allow", "old", "--remove-all"))
    run(*admin("stack", "rm", "old"))


def supply(output, folder):
    """Creates a file or an external object that a dry run missed; returns whether there was one."""
    if found := re.search(r'(network|secret|config) "(.+?)" is declared as external', output):
        kind, name = found.groups()
        words = ("-d", "overlay", name) if kind == "network" else (name, "-")
        return attempt(*admin(kind, "create", *words), input="a:$5$a$a").returncode == 0
    found = re.search(r"names (\S+), which cannot be read", output)
    path = (folder / found[1]).resolve() if found else None
    if not path or path.exists() or not path.is_relative_to(WORK):
        return False
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("KEY=value\n")
    return True


def real_files_pass_after_stack_allow():
    if not CORPUS.is_dir():
        raise Skipped(f"there is no corpus of compose files in {CORPUS}")
    invitation = run(*admin("user", "add", "corpus", "-q", "--deploy", "c*"))
    run(*outside("swarmctl", "context", "add", "corpus", invitation.splitlines()[-1]))
    files, needs = sorted(CORPUS.glob("*.yml")), {}
    for file in files:
        stack, folder = "c" + file.name[:3], WORK / "corpus" / file.name[:3] / "a/b/c/d/e"
        folder.mkdir(parents=True)
        shutil.copy(file, folder / "compose.yml")
        words = ("stack", "deploy", "--dry-run", "--resolve-image", "never", "-c", folder / "compose.yml", stack)
        options = {"env": os.environ | VARIABLES | {"PWD": str(folder)}}
        while (result := attempt(*admin(*words), **options)).returncode != 0 and supply(result.stdout, folder):
            pass
        if result.returncode != 0:
            print(f"  {stack} fails for an administrator: {result.stdout.strip().splitlines()[-1][-150:]}")
            continue
        dry_run = outside("env", f"PWD={folder}", "swarmctl", "--context", "corpus", *words)
        needs[stack] = set()
        if attempt(*dry_run, **options).returncode != 0:
            needs[stack] = {word for word in shlex.split(lift(*dry_run, **options)) if word.startswith("--")}
            run(*dry_run, **options)
            # The images that a stack is given are refused to the others.
            run(*admin("stack", "allow", stack, "--remove-all"))
    everyday = {"--port", "--http-host", "--network", "--secret", "--config"}
    of_machines = {"--bind", "--capability", "--device", "--setting", "--volume-driver", "--log-driver"}
    counts = {kind: sum(kind in kinds for kinds in needs.values()) for kind in sorted(set().union(*needs.values()))}
    print(
        f"  {len(needs)} of {len(files)} files pass for an administrator, and all of these after `stack allow`; "
        f"{sum(not kinds for kinds in needs.values())} need no exception, "
        f"{sum(kinds <= everyday for kinds in needs.values())} at most ports, hosts and external objects, "
        f"{sum(not kinds & of_machines for kinds in needs.values())} no binds or privileges; {counts}"
    )
    assert len(needs) > len(files) // 2


def teams_deploy_the_shop(source):
    (WORK / ".docker/cli-plugins").mkdir(parents=True)
    (WORK / ".docker/cli-plugins/docker-buildx").symlink_to(BUILDX.resolve(strict=True))
    run(*admin("import", source / "debian12.tar", "debian:12"), timeout=BUILD_SECONDS)
    for team, port in (("red", 8081), ("blue", 8082)):
        shutil.copytree(source, WORK / team, ignore=shutil.ignore_patterns("*.tar"))
        text = (source / "compose.yml").read_text().replace("shop/", f"{team}/").replace("8080:", f"{port}:")
        if team == "blue":
            # `docker stack deploy` knows neither a name, nor conditions of dependencies, nor additional contexts.
            text = re.sub(r"^name:.*\n|^ *build:.*\n|^ *depends_on:.*\n(      .*\n)*", "", text, flags=re.MULTILINE)
            text = text.replace('restart: "no"', "deploy: {restart_policy: {condition: on-failure}}")
        (WORK / team / "compose.yml").write_text(text)
        run(*admin("stack", "allow", team, "--port", port))
    run(*red("stack", "deploy", "-c", WORK / "red/compose.yml", "red"), timeout=BUILD_SECONDS)
    contexts = [word for name in ("debs", "wheels") for word in ("--build-context", f"{name}={WORK}/blue/{name}")]
    for image in ("postgres:15", "redis:7", "nginx:1", "web:1"):
        folder = WORK / "blue" / image.partition(":")[0]
        run(*blue("buildx", "build", "-t", f"blue/{image}", *contexts, folder), timeout=BUILD_SECONDS)
    run(*blue("stack", "deploy", "--detach=true", "-c", WORK / "blue/compose.yml", "blue"))
    for port, orders in ((8081, 1), (8082, 2)):
        wait_for(f"the shop at port {port}", lambda port=port: fetch(port).returncode == 0)
        for _ in range(orders):
            assert fetch(port, "order", "-d", "item=tea").returncode == 0
    wait_for("each shop's own orders", lambda: [json.loads(fetch(p).stdout)["done"] for p in (8081, 8082)] == [1, 2])
    assert nodes_of("red") == nodes_of("blue") == {"n2"}


def result_of(name, test):
    start = time.monotonic()
    try:
        test()
    except Skipped as reason:
        print(f"skipped: {name}: {reason}")
        return "<skipped/>"
    except (AssertionError, OSError, subprocess.TimeoutExpired):
        print(f"✘ {name} recorded an issue:\n{traceback.format_exc()}")
        print(attempt(*admin("node", "ps", "--no-trunc", "n1", "n2")).stdout)
        return "<failure/>"
    print(f"ok {name}, {time.monotonic() - start:.0f} s")
    return ""


def main():
    quick = [
        teams_deploy_side_by_side,
        each_trap_is_refused,
        a_rollback_is_checked_like_an_update,
        a_running_stack_is_handed_over,
    ]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=lambda path: Path(path).resolve())
    parser.add_argument("tests", nargs="*", help="names of tests (default: the quick ones, which need the first)")
    parser.add_argument("--shop", type=lambda path: Path(path).resolve())
    parser.add_argument("--folder", default="/var/tmp", help="for the lab")
    parser.add_argument("--xunit", type=Path)
    options = parser.parse_args()
    if os.getppid() != 0:
        sys.exit("teams.py: run it through Tests/scripts/inside.sh, because it mounts over /mnt and /run")
    sys.stdout.reconfigure(line_buffering=True)
    known = {test.__name__: test for test in [*quick, real_files_pass_after_stack_allow]}
    tests = {name: known[name] for name in options.tests or [test.__name__ for test in quick]}
    if options.shop:
        tests = {"teams_deploy_the_shop": lambda: teams_deploy_the_shop(options.shop)}
    if missing := [tool for tool in ("docker", "busybox", "curl", str(BUILDX)) if not shutil.which(tool)]:
        print(f"skipped: teams: {', '.join(missing)} is missing: make test-deps")
        marks = ["<skipped/>"] * len(tests)
    else:
        for folder in ("/mnt", "/run"):
            run("mount", "-t", "tmpfs", "tmpfs", folder, cwd="/")
        WORK.mkdir()
        lab = tempfile.mkdtemp(prefix="teams-", dir=options.folder)
        os.environ.update(HOME=str(WORK), TEAMS_LAB=lab, PATH=f"{options.programs}:{os.environ['PATH']}:/usr/sbin")
        try:
            start_lab()
            marks = [result_of(name, test) for name, test in tests.items()]
        finally:
            attempt("swarmctl", "lab", "down", "--dir", lab, timeout=BUILD_SECONDS)
            shutil.rmtree(lab, ignore_errors=True)
    if options.xunit:
        cases = "".join(f"<testcase>{mark}</testcase>\n" for mark in marks)
        options.xunit.write_text(f"<testsuite>\n{cases}</testsuite>\n")
    print(f"teams: {marks.count('')} passed, {marks.count('<failure/>')} failed")
    return "<failure/>" in marks


sys.exit(main())
