"""Teams deploy side by side. Each way out of a stack is refused, until an administrator allows it."""

import json
import re
import shlex
import shutil
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from harness import ROOT, Result, run, slow
from harness.teams import TeamCase

CORPUS = ROOT.parent / "shared/compose-corpus"
# It exists only in the namespaces of the class `Teams`.
WORK = Path("/mnt/work")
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


class RefusalCase(TeamCase):
    def lift(self, client: Callable[..., Result], *words: object, **options: Any) -> str:
        """Runs a command that must be refused, and then, as the administrator, the command that the refusal names."""
        result = client(*words, must_succeed=False, **options)
        found = LIFT.search(result.output)
        self.assertTrue(result.status != 0 and found, f"it is not refused with a command:\n{result.output}")
        self.swarmctl(*shlex.split(found[1]))
        return found[1]


class Teams(RefusalCase):
    budget_seconds, is_story = 120, True

    @classmethod
    def setUpClass(cls) -> None:
        run("mount", "-t", "tmpfs", "tmpfs", WORK.parent)
        WORK.mkdir()
        super().setUpClass()

    def state(self) -> object:
        services = json.loads(
            self.swarmctl("service", "inspect", *self.swarmctl("service", "ls", "-q").text.split()).text
        )
        others = [self.swarmctl(kind, "ls", "-q").text for kind in ("network", "secret", "config")]
        return [(service["ID"], service["Spec"]) for service in services], others

    def test_teams_deploy_side_by_side(self) -> None:
        for team, port in (("red", 8081), ("blue", 8082)):
            folder = WORK / team
            folder.mkdir()
            shutil.copy(shutil.which("busybox"), folder)
            dockerfile = 'FROM scratch\nCOPY busybox /bin/\nRUN ["/bin/busybox", "--install", "-s", "/bin"]\n'
            (folder / "Dockerfile").write_text(dockerfile + f"LABEL team={team}\n")
            (folder / "word.txt").write_text(team)
            (folder / "compose.yml").write_text(APP.replace("TEAM", team).replace("PORT", str(port)))
        deploy = partial(self.red, "stack", "deploy", "-c", WORK / "red/compose.yml", "red")
        self.assertEqual(self.lift(deploy), "stack allow red --port 8081")
        self.assertNotIn("red_", self.swarmctl("network", "ls").output + self.swarmctl("secret", "ls").output)
        deploy()
        # `Roles` builds with buildx.
        self.blue("build", "-t", "blue/web:1", WORK / "blue", DOCKER_BUILDKIT="0")
        deploy = partial(self.blue, "stack", "deploy", "--detach=true", "-c", WORK / "blue/compose.yml", "blue")
        self.assertEqual(self.lift(deploy), "stack allow blue --port 8082")
        deploy()
        self.becomes(lambda: (self.fetch(8081), self.fetch(8082)), ("red", "blue"))
        self.assertEqual(self.nodes_of("red"), {"n2"})
        self.assertEqual(self.nodes_of("blue"), {"n2"})
        self.assertIn("Nothing would change", self.red("stack", "diff", "-c", WORK / "red/compose.yml", "red").output)

    def test_each_trap_is_refused(self) -> None:
        self.swarmctl("stack", "allow", "red_x", "--port", "1")
        before = self.state()
        for service, top, needed in TRAPS:
            image = "" if service.startswith("image") else "image: red/web:1, "
            file = WORK / "trap.yml"
            file.write_text(f"services:\n  trap: {{{image}{service}}}\n{top}\n")
            self.fails_with(f"swarmctl stack allow red {needed}", self.red, "stack", "deploy", "-c", file, "red")
        # An administrator can give each of these, here to a stack that nobody deploys.
        for _, _, needed in TRAPS:
            self.assertIn(needed, self.swarmctl("stack", "allow", "idle", *needed.split()).output)
        self.assertIn("'*.idle.test'", self.swarmctl("stack", "allow", "idle", "--host", "*.idle.test").output)
        self.swarmctl("stack", "allow", "idle", "--remove-all")
        # Docker's CLI asks nothing beforehand, so these reach the check of the write itself.
        create = ("service", "create", "-d", "--no-resolve-image", "--label", f"{STACK_LABEL}=blue", "--name")
        for needed, *options in [
            ("--volume red_a_data", "blue_x", "--mount", "src=red_a_data,dst=/v"),
            ("--bind /mnt/work", "blue_x", "--mount", "type=bind,src=/mnt/work,dst=/v"),
            ("--network host", "blue_x", "--network", "host"),
            ("--name red_x", "red_x"),
        ]:
            self.fails_with(f"stack allow blue {needed}", self.blue, *create, *options, "blue/web:1")
        self.fails_with(
            "--capability SYS_ADMIN", self.blue, "service", "update", "-d", "--cap-add", "SYS_ADMIN", "blue_web"
        )
        self.fails_with("--replicas 101", self.blue, "service", "scale", "-d", "blue_web=101")
        self.fails_with(
            STACK_LABEL, self.blue, "service", "update", "-d", "--label-add", f"{STACK_LABEL}=red", "blue_web"
        )
        self.fails_with(
            "--name red_new", self.blue, "secret", "create", "--label", f"{STACK_LABEL}=blue", "red_new", "-", input="a"
        )
        self.fails_with(STACK_LABEL, self.blue, "network", "create", "-d", "overlay", "plain")
        self.fails_with("administrator", self.red, "stack", "allow", "red", "--bind", "/")
        self.fails_with("the right to deploy the stack blue", self.red, "stack", "rm", "blue")
        self.fails_with("would stop blue_web, red_web", self.swarmctl, "node", "promote", "n2")
        self.assertEqual(self.state(), before)

    def test_a_rollback_is_checked_like_an_update(self) -> None:
        bind = ("--mount-add", "type=bind,src=/mnt/work/red,dst=/v")
        self.assertEqual(
            self.lift(self.red, "service", "update", "-d", *bind, "red_web"), "stack allow red --bind /mnt/work/red"
        )
        # A revision that is replaced before its task serves may count as failed, and a rollback would skip it.
        self.red("service", "update", "--update-monitor", "1s", *bind, "red_web")
        self.red("stack", "deploy", "-d", "-c", WORK / "red/compose.yml", "red")
        mounts = "{{range .Spec.TaskTemplate.ContainerSpec.Mounts}}{{.Target}}{{end}}"
        self.becomes(lambda: self.swarmctl("service", "inspect", "--format", mounts, "red_web").text, "/data")
        self.swarmctl("stack", "allow", "red", "--remove", "--bind", "/mnt/work/red")
        self.fails_with("--bind /mnt/work/red", self.red, "service", "rollback", "-d", "red_web")
        self.fails_with("--bind /mnt/work/red", self.red, "stack", "rollback", "-d", "red")
        self.assertNotIn("--bind", self.red("stack", "allow", "red").output)

    def test_a_running_stack_is_handed_over(self) -> None:
        file = WORK / "old.yml"
        file.write_text(
            "services:\n  web: {image: 'red/web:1', command: sleep 3600, init: true, volumes: ['/etc:/v:ro', 'v:/d'],\n"
            "    deploy: {placement: {constraints: [node.role == manager]}}}\nvolumes: {v: {name: data}}\n"
        )
        self.swarmctl("stack", "deploy", "-c", file, "old")
        self.bed.enrol("heir", "--deploy", "old")
        scale = partial(self.laptop, "heir", "swarmctl", "service", "scale", "old_web=2")
        self.fails_with("is refused", scale)
        listed = self.swarmctl("stack", "allow", "old", "--as-it-runs").output
        self.assertIn("with --bind /etc:ro, the deployers of old can become root", listed)
        scale()
        self.assertEqual(self.nodes_of("old"), {"n1"})
        self.assertIn(
            "stays, but deployers cannot deploy it", self.swarmctl("stack", "allow", "old", "--remove-all").output
        )
        self.swarmctl("stack", "rm", "old")


@slow
class RealFilesOfTeams(RefusalCase):
    budget_seconds = 300

    def supply(self, output: str, folder: Path) -> bool:
        """Creates a file or an external object that a dry run missed; returns whether there was one."""
        if found := re.search(r'(network|secret|config) "(.+?)" is declared as external', output):
            kind, name = found.groups()
            words = ("-d", "overlay", name) if kind == "network" else (name, "-")
            return self.swarmctl(kind, "create", *words, input="a:$5$a$a", must_succeed=False).status == 0
        found = re.search(r"names (\S+), which cannot be read", output)
        path = (folder / found[1]).resolve() if found else None
        if not path or path.exists() or not path.is_relative_to(self.folder):
            return False
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("KEY=value\n")
        return True

    def test_real_files_pass_after_stack_allow(self) -> None:
        if not CORPUS.is_dir():
            self.skipTest(f"there is no corpus of compose files in {CORPUS}")
        self.bed.enrol("corpus", "--deploy", "c*")
        files, needs = sorted(CORPUS.glob("*.yml")), {}
        for file in files:
            stack, folder = "c" + file.name[:3], self.folder / file.name[:3] / "a/b/c/d/e"
            folder.mkdir(parents=True)
            shutil.copy(file, folder / "compose.yml")
            words = ("stack", "deploy", "--dry-run", "--resolve-image", "never", "-c", folder / "compose.yml", stack)
            options = VARIABLES | {"PWD": str(folder), "cwd": folder}
            attempt = partial(self.swarmctl, *words, **options, must_succeed=False)
            while (result := attempt()).status != 0 and self.supply(result.output, folder):
                pass
            if result.status != 0:
                print(f"{stack} fails for an administrator: {result.output.strip().splitlines()[-1][-150:]}")
                continue
            dry_run = partial(self.laptop, "corpus", "swarmctl", *words)
            needs[stack] = set()
            if dry_run(**options, must_succeed=False).status != 0:
                needs[stack] = {word for word in shlex.split(self.lift(dry_run, **options)) if word.startswith("--")}
                dry_run(**options)
                # The images that a stack is given are refused to the others.
                self.swarmctl("stack", "allow", stack, "--remove-all")
        everyday = {"--port", "--http-host", "--network", "--secret", "--config"}
        of_machines = {"--bind", "--capability", "--device", "--setting", "--volume-driver", "--log-driver"}
        counts = {kind: sum(kind in kinds for kinds in needs.values()) for kind in sorted(set().union(*needs.values()))}
        self.figures = (
            f"{len(needs)} of {len(files)} files pass for an administrator, and all of these after `stack allow`; "
            f"{sum(not kinds for kinds in needs.values())} need no exception, "
            f"{sum(kinds <= everyday for kinds in needs.values())} at most ports, hosts and external objects, "
            f"{sum(not kinds & of_machines for kinds in needs.values())} no binds or privileges; {counts}"
        )
        self.assertGreater(len(needs), len(files) // 2)
