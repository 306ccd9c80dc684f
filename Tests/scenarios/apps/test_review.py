"""The review before each deployment: each kind of loss through each way that can meet it, and the case that is none."""

import json
import os
import pty
import signal
import sqlite3
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from typing import Any

from ways import Project, WayCase

from harness import IMAGE, releases

QUICK = {"update_config": {"monitor": "100ms"}}
WEB = {"image": IMAGE, "command": "sleep 999", "stop_signal": "KILL", "deploy": QUICK}
# A step is a project that the row's way deploys, or something that happens in between.
Step = Project | Callable[["Review"], object]


def project(env: str | None = None, top: dict[str, Any] | None = None, **settings: object) -> Project:
    """<name> and <folder> stand for those of the test."""
    files = {"compose.yml": json.dumps({"services": {"web": WEB | settings}} | (top or {}), indent=1)}
    return files if env is None else files | {".env": env}


def variable(text: str, env: str | None = None) -> Project:
    return project(env, environment={"PW": text})


def door(state: str, title: str = "shop") -> Project:
    return project(environment={"DOOR": state, "TITLE": title})


def close_door(case: "Review") -> None:
    case.swarmctl("stack", "edit", "--yes", case.name, VISUAL="sed -i s/ajar/locked/", TMPDIR=str(case.folder))


def store(case: "Review") -> None:
    case.swarmctl("stack", "env", "set", case.name, "PW=stored", "--deploy")
    case.swarmctl("stack", "wait", case.name)


def compose_up(name: str) -> Step:
    def run(case: "Review") -> None:
        labels = {"project": name.replace("<name>", case.name), "service": "web", "project.working_dir": "/elsewhere"}
        options = [f"--label=com.docker.compose.{key}={value}" for key, value in labels.items()]
        case.write("media/film", "")
        options += ["-v", f"{case.folder}/media:/media"]
        case.swarmctl("run", "-d", "--init", *options, IMAGE, "sleep", 999)

    return run


def journal(mode: str) -> Step:
    def run(case: "Review") -> None:
        with closing(sqlite3.connect(case.folder / "app.db")) as database:
            database.executescript(f"pragma journal_mode={mode}; create table if not exists t(i)")

    return run


def write_data(case: "Review") -> None:
    case.swarmctl("exec", f"{case.name}_web.1", "sh", "-c", "echo row >/data/rows")


def allow(case: "Review") -> None:
    """A commit has the rights of a deployer."""
    case.swarmctl("stack", "allow", case.name, "--bind", case.folder, "--volume", f"{case.name}-data")


def create_volume(case: "Review") -> None:
    case.swarmctl("volume", "create", f"{case.name}-data")


@dataclass
class Row:
    name: str
    ways: str
    says: str
    # The last step of the first list stops, and no step of the second.
    stops: list[Step]
    but_not: list[Step]


EDITS, ALL = "folder editor commit", "folder editor commit template"
LOST, MEDIA = "environment.PW of service <name>_web would ", project(volumes=["<folder>/media:/media"])
DATABASE = project(volumes=["<folder>/app.db:/app.db"])
EXTERNAL = project(volumes=["data:/data"], top={"volumes": {"data": {"external": True, "name": "<name>-data"}}})
LINE = project(env_file="web.env") | {"web.env": "PW=${SECRET:-admin}"}
OVERRIDE = {"prod.yml": json.dumps({"services": {"web": {"environment": {"DOOR": "locked"}}}})}
ROWS = [
    Row(
        "unset_variable",
        EDITS,
        LOST + "become empty",
        [variable("${PW}", "PW=teapot"), variable("${WP}", "PW=teapot")],
        [variable("${PW}", "PW=teapot"), variable("${PW}", "OTHER=1")],
    ),
    Row(
        "missing_env_file",
        EDITS,
        LOST + "get its default",
        [variable("${PW:-admin}", "PW=teapot"), variable("${PW:-admin}")],
        [variable("${PW:-admin}", "PW=teapot"), variable("${PW:-admin}", "OTHER=1")],
    ),
    Row(
        "missing_env_file_of_another_setting",
        EDITS,
        "hostname of service <name>_web would get its default",
        [project("HOST=shop", hostname="${HOST:-box}"), project(hostname="${HOST:-box}")],
        [project("HOST=box", hostname="${HOST:-box}"), project(hostname="${HOST:-box}")],
    ),
    Row(
        "missing_env_file_of_a_line",
        EDITS,
        LOST + "get its default",
        [LINE | {".env": "SECRET=teapot"}, LINE],
        [LINE | {".env": "SECRET=teapot"}, LINE | {".env": "OTHER=1"}],
    ),
    Row(
        "undone_edit",
        "folder commit",
        "the edit of environment.DOOR of service <name>_web",
        [door("ajar"), close_door, door("ajar", "safe")],
        [door("ajar"), close_door, project(environment=["DOOR=locked", "TITLE=safe"])],
    ),
    Row(
        "hidden_line",
        EDITS,
        "the line of PW in .env has changed",
        [variable("${PW}", "PW=first"), store, variable("${PW}", "PW=second")],
        [variable("${PW}", "PW=first"), store, variable("${PW}", "PW=first\nOTHER=1")],
    ),
    Row(
        "changed_path",
        "editor commit",
        "an empty ./new",
        [project(volumes=["./old:/data"]), write_data, project(volumes=["./new:/data"])],
        [project(volumes=["./old:/data"]), write_data, project(volumes=["./new:/data", "./old:/old"])],
    ),
    Row(
        "compose_project",
        ALL,
        "also writes to <folder>/media",
        [allow, compose_up("<name>"), MEDIA],
        [allow, compose_up("tv"), MEDIA],
    ),
    Row(
        "bound_database",
        ALL,
        "SQLite database in WAL mode",
        [allow, journal("wal"), DATABASE],
        [allow, journal("delete"), DATABASE],
    ),
    Row("external_volume", ALL, "volume <name>-data is external", [allow, EXTERNAL], [allow, create_volume, EXTERNAL]),
]


class ReviewCase(WayCase):
    def filled(self, text: str) -> str:
        return text.replace("<name>", self.name).replace("<folder>", str(self.folder))

    def take(self, way: str, step: Step, agrees: bool = False) -> str:
        if callable(step):
            step(self)
            return ""
        return getattr(self, f"by_{way}")({name: self.filled(text) for name, text in step.items()}, agrees)

    def passes(self, way: str, steps: list[Step]) -> None:
        for step in steps:
            self.assertEqual(self.take(way, step), "")

    def stops(self, way: str, steps: list[Step], says: str) -> None:
        self.passes(way, steps[:-1])
        before = self.specs()
        self.assertIn(self.filled(says), self.take(way, steps[-1]))
        self.assertEqual(self.specs(), before)
        self.take(way, steps[-1], agrees=True)
        self.assertTrue(self.specs())

    def environment(self, key: str = "web", stack: str = "") -> list[str]:
        return self.bed.get(f"/services/{stack or self.name}_{key}")["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"]


class Review(ReviewCase):
    at_once, budget_seconds = 6, 120


for row in ROWS:
    for way in row.ways.split():
        setattr(
            Review, f"test_{row.name}_stops_{way}", lambda self, row=row, way=way: self.stops(way, row.stops, row.says)
        )
        setattr(Review, f"test_{row.name}_spares_{way}", lambda self, row=row, way=way: self.passes(way, row.but_not))


class ReviewOfFolders(ReviewCase):
    """The cases that need a shell, a second folder or a terminal."""

    at_once, budget_seconds = 6, 60

    def run_in(self, *words: object, folder: str = "project", **options: Any) -> Any:
        return self.swarmctl("stack", *words, cwd=self.folder / folder, **options)

    def test_variable_of_the_shell_is_missed_only_without_a_default(self) -> None:
        self.by_folder(variable("db://u:${PW}@db"), PW="teapot")
        self.assertIn("would be cut", self.by_folder(variable("db://u:${PW}@db")))
        self.assertEqual(self.by_folder(variable("${PW:-info}")), "")
        self.assertEqual(self.environment(), ["PW=info"])

    def test_checkout_without_the_env_file_stops_and_diff_says_so(self) -> None:
        self.by_folder(variable("${PW:-admin}", "PW=teapot"))
        close = "sed -i s/999/998/"
        self.swarmctl("stack", "edit", "--yes", self.name, VISUAL=close, TMPDIR=str(self.folder))
        laptop = project(environment={"PW": "${PW:-admin}"}, command="sleep 998")
        said = self.by_folder(laptop, folder="laptop")
        self.assertEqual(len(said.splitlines()), 2, said)
        self.assertNotIn("teapot", said)
        diff = self.run_in("diff", "--resolve-image=never", self.name, folder="laptop", must_succeed=False)
        self.assertEqual(diff.status, 2)
        self.assertIn(self.filled(f"The deployment would stop: {LOST}get its default"), diff.stdout)
        self.assertEqual(self.environment(), ["PW=teapot"])

    def test_line_of_another_folder_is_not_compared(self) -> None:
        self.passes("folder", [variable("${PW}", "PW=first"), store])
        self.assertEqual(self.by_folder(variable("${PW}", "PW=second"), folder="laptop"), "")

    def test_scaling_by_hand_is_no_edit(self) -> None:
        self.passes(
            "folder", [door("ajar"), lambda _: self.swarmctl("service", "scale", f"{self.name}_web=2"), door("ajar")]
        )

    def test_edit_that_a_folder_has_brought_is_no_longer_protected(self) -> None:
        self.passes("folder", [door("ajar"), close_door])
        self.run_in("files", self.name, "--to", ".", "--force")
        self.run_in("deploy", "--resolve-image=never")
        self.assertEqual(self.environment(), ["DOOR=locked", "TITLE=shop"])
        self.assertEqual(self.by_folder(door("ajar")), "")

    def test_edit_of_a_top_level_key_or_of_dot_env_is_protected(self) -> None:
        def host(name: str, **top: object) -> Project:
            return project(f"HOST={name}", top, hostname="${HOST}")

        self.passes("editor", [host("old"), host("new", **{"x-swarm-edition": 2027})])
        self.assertRegex(self.by_folder(host("old")), "the edit of hostname of .*; the edit of x-swarm-edition")

    def test_edit_of_a_mounted_file_is_protected(self) -> None:
        site = project(volumes=["./site.conf:/site.conf:ro"])
        self.passes("editor", [site | {"site.conf": "old"}, site | {"site.conf": "mended"}])
        self.assertIn("the edit of site.conf", self.by_folder(site | {"site.conf": "old"}))
        self.assertEqual(self.by_folder(site | {"site.conf": "mended"}), "")

    def test_failed_edit_does_not_block_its_repair(self) -> None:
        self.by_folder(door("ajar"))
        breaks = {"VISUAL": "sed -i s/sleep.999/no-such-program/", "TMPDIR": str(self.folder)}
        self.fails_with("no-such-program", self.swarmctl, "stack", "edit", "--yes", self.name, **breaks)
        self.assertEqual(self.by_folder(door("ajar")), "")

    def test_removed_stack_keeps_its_values_and_edits(self) -> None:
        file = project(environment={"PW": "${PW:-admin}", "DOOR": "ajar"})
        self.passes("folder", [file | {".env": "PW=teapot"}, close_door])
        self.swarmctl("stack", "rm", self.name)
        self.assertRegex(self.by_folder(file), "(?s)environment.PW would not get the value.*the edit of")

    def test_line_of_an_env_file_keeps_its_variable(self) -> None:
        file = project(env_file="web.env") | {"web.env": "URL=db://u:${PW}@db"}
        self.by_folder(file | {".env": "PW=teapot"})
        self.assertIn("The .env of the last deployment is missing", self.by_folder(file))
        passed_on = project("PW=${PW}", env_file=".env")
        self.assertEqual(self.by_folder(passed_on, PW="teapot"), "")
        self.assertIn(f"`swarmctl stack env set {self.name} PW=VALUE`", self.by_folder(passed_on))

    def test_env_file_is_left_out_only_for_other_values(self) -> None:
        self.lay_out("project", variable("${PW}", "PW=test") | {"prod.env": "PW=teapot"})
        words = ("deploy", "--resolve-image=never", "-c", "compose.yml", self.name)
        self.run_in(*words, "--env-file=prod.env")
        self.fails_with("the settings of prod.env would be lost", self.run_in, *words)
        self.write("project/.env", "PW=teapot")
        self.run_in(*words)

    def test_same_env_file_at_another_path_may_lose_a_line_but_an_example_may_not(self) -> None:
        file = project(environment={"PW": "${PW:-admin}", "LOG": "${LOG:-info}", "SITE": "${SITE}"})
        self.by_folder(file | {".env": "SITE=shop\nPW=teapot\nLOG=debug"}, folder="run-1")
        self.assertEqual(self.by_folder(file | {".env": "SITE=shop\nPW=teapot"}, folder="run-2"), "")
        self.assertIn("This .env differs", self.by_folder(file | {".env": "SITE=example"}, folder="laptop"))

    def test_files_that_name_another_stack_do_not_get_the_last_options(self) -> None:
        file = project("DB=test", {"name": "${STACK}"}, environment=["DB"])
        self.lay_out("project", file | {"prod.env": "DB=prod"})
        self.run_in("deploy", "--resolve-image=never", "--env-file=prod.env", STACK=self.name)
        self.run_in("deploy", "--resolve-image=never", STACK=f"{self.name}-test")
        self.assertEqual(self.environment(stack=f"{self.name}-test"), ["DB=test"])

    def test_consent_to_a_missing_volume_is_none_to_a_renamed_one(self) -> None:
        def file(*mounts: str) -> Project:
            volumes = {"old": {}, "new": {}, "other": {"external": True}}
            return project(top={"volumes": volumes}, volumes=mounts, **{"x-sticky": True})

        self.passes("editor", [file("old:/data"), write_data])
        draft = {"name": self.name, "compose": file("new:/data", "other:/other")["compose.yml"]}
        draft["versions"] = [json.loads(self.ask(f"stack?name={self.name}"))["version"]]
        preview = json.loads(self.ask("stack/preview", draft))
        said = self.ask("stack/deploy", draft | {"seen": preview["seen"], "accepted": preview["questions"]})
        self.assertIn("volume use", said)
        self.assertNotIn('"done"', said)

    def test_command_does_not_create_an_external_volume(self) -> None:
        self.lay_out("project", {name: self.filled(text) for name, text in EXTERNAL.items()})
        self.fails_with("is external", self.run_in, "run", "--resolve-image=never", "--stack", self.name, "web", "true")

    def test_override_file_is_left_out_only_if_it_is_gone(self) -> None:
        self.by_folder(door("ajar") | OVERRIDE)
        words = ("deploy", "--resolve-image=never", "-c", "compose.yml", self.name)
        self.fails_with("the settings of prod.yml would be lost", self.run_in, *words)
        self.assertIn("DOOR=locked", self.environment())
        self.assertEqual(self.by_folder(door("ajar")), "")
        self.assertIn("DOOR=ajar", self.environment())

    def test_stack_that_already_runs_so_goes_on(self) -> None:
        self.passes("folder", [journal("wal")])
        file = json.loads(EXTERNAL["compose.yml"])
        file["services"]["web"] |= {"volumes": ["<folder>/app.db:/app.db", "data:/data"], "deploy": {"replicas": 0}}
        self.take("folder", {"compose.yml": json.dumps(file)}, agrees=True)
        file["services"]["web"]["environment"] = ["A=1"]
        self.passes("folder", [{"compose.yml": json.dumps(file)}])

    def test_terminal_asks(self) -> None:
        self.by_folder(variable("${PW:-admin}", "PW=teapot"))
        (self.folder / "project/.env").unlink()
        command = ["setsid", "--ctty", *self.command("swarmctl", "stack", "deploy", "--resolve-image=never", self.name)]
        for answer, status, value in [(b"\x03", -signal.SIGINT, "teapot"), (b"\n", 1, "teapot"), (b"y\n", 0, "admin")]:
            mine, theirs = pty.openpty()
            self.addCleanup(os.close, mine)
            process = self.spawn(command, stdin=theirs, stdout=theirs, stderr=theirs, cwd=self.folder / "project")
            os.close(theirs)
            said = b""
            while b"Deploy anyway? [y/N]" not in said:
                said += os.read(mine, 4096)
            os.write(mine, answer)
            self.assertEqual((process.wait(60), self.environment()), (status, [f"PW={value}"]))

    def test_bare_command_repeats_files_profiles_env_files_and_name(self) -> None:
        services = {"web": WEB | {"environment": {"PW": "${PW:-admin}"}}, "jobs": WEB | {"profiles": ["jobs"]}}
        self.lay_out("project", {"compose.yml": json.dumps({"services": services}), "prod.env": "PW=teapot"} | OVERRIDE)
        options = ("-c", "compose.yml", "-c", "prod.yml", "--env-file=prod.env", "--profile=jobs")
        self.run_in("deploy", "--resolve-image=never", *options, self.name)
        before = self.specs()
        self.assertIn("Repeating", self.run_in("deploy", "--resolve-image=never", "--prune").stderr)
        self.assertEqual(self.specs(), before)
        self.assertIn(f"{self.name}_jobs", self.run_in("ps").stdout)
        self.write("project/other.env", "PW=kettle")
        self.run_in("deploy", "--resolve-image=never", "--env-file=other.env")
        self.assertEqual(self.environment(), ["DOOR=locked", "PW=kettle"])
        (self.folder / "project/other.env").unlink()
        self.fails_with("--env-file other.env, which is gone", self.run_in, "deploy", "--resolve-image=never")

    def test_folder_of_two_stacks_needs_the_name(self) -> None:
        self.by_folder(door("ajar") | OVERRIDE)
        self.run_in("deploy", "--resolve-image=never", "-c", "compose.yml", f"{self.name}-test")
        self.fails_with(f"one of the names {self.name}, {self.name}-test", self.run_in, "deploy")
        for stack, state in [(self.name, "locked"), (f"{self.name}-test", "ajar")]:
            self.run_in("deploy", "--resolve-image=never", stack)
            self.assertIn(f"DOOR={state}", self.environment(stack=stack))

    def test_options_of_a_deployer_never_choose_an_administrators_files(self) -> None:
        self.lay_out("project", variable("${PW:-none}") | {"private.env": "PW=private"})
        self.bed.enrol("ann", "--deploy", self.name)
        words = ("deploy", "--resolve-image=never", self.name)
        own = self.command_of("ann", "swarmctl", "stack", *words)
        self.execute(*own, "--env-file=private.env", cwd=self.folder / "project")
        self.assertIn("Repeating", self.execute(*own, cwd=self.folder / "project").stderr)
        self.fails_with("add them to the command: --env-file private.env", self.run_in, *words)
        self.run_in(*words, "--env-file", "private.env")
        self.assertIn("Repeating", self.run_in(*words).stderr)

    def test_stack_of_the_last_release_is_repeated_and_replaces_no_task(self) -> None:
        self.lay_out("project", variable("${PW:-admin}${NEVER}", "PW=teapot") | OVERRIDE)
        old = (releases.programs("0.9.0") / "swarmctl", "-H", self.bed.socket("n1"), "stack", "deploy")
        options = ("--resolve-image=never", "-c", "compose.yml")
        self.execute(*old, *options, "-c", "prod.yml", self.name, cwd=self.folder / "project")
        before = self.specs()
        self.fails_with("prod.yml would be lost", self.run_in, "deploy", *options, self.name)
        self.run_in("deploy", "--resolve-image=never", self.name)
        self.assertEqual(self.specs(), before)

    def test_variables_that_are_set_at_once_are_all_deployed(self) -> None:
        self.by_folder(project(environment={name: f"${{{name}:-none}}" for name in "ABC"}))
        commands = [
            self.command("swarmctl", "stack", "env", "set", self.name, f"{name}=1", "--deploy") for name in "ABC"
        ]
        for client in [self.spawn(command, text=True) for command in commands]:
            output = client.communicate(timeout=90)
            self.assertEqual(client.returncode, 0, output)
        self.assertEqual(self.environment(), ["A=1", "B=1", "C=1"])
