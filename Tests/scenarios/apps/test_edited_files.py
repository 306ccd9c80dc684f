"""A deployment replaces the tasks whose bound files were edited, and no others."""

import os
from pathlib import Path
from typing import Any

from harness import IMAGE, LabCase, Result

ON_WORKER = {"placement": {"constraints": ["node.role == worker"]}, "update_config": {"monitor": "100ms"}}
IDLE = {"image": IMAGE, "command": "sleep 999", "stop_signal": "KILL", "deploy": ON_WORKER}


def idle(*volumes: str, **keys: object) -> dict[str, Any]:
    return IDLE | {"volumes": volumes} | keys


class EditCase(LabCase):
    managers, workers = 1, 1

    def up(self, **services: dict[str, Any]) -> None:
        self.keys = list(services)
        self.deploy({"services": services})
        self.known = self.task_ids()

    def again(self, command: str, **options: Any) -> Result:
        return self.swarmctl("stack", command, "--resolve-image=never", "-c", f"{self.name}.yml", self.name, **options)

    def task_ids(self) -> dict[str, list[str]]:
        return {key: sorted(task["ID"] for task in self.tasks(f"{self.name}_{key}")) for key in self.keys}

    def inside(self, key: str, script: str) -> str:
        return self.swarmctl("exec", f"{self.name}_{key}.1", "sh", "-c", script).text

    def replace(self, path: Path, text: str) -> None:
        self.write("next", text).rename(path)

    def expect_replaced(self, *keys: str) -> str:
        """Returns what the difference and the deployment have said."""
        difference = self.again("diff", must_succeed=False)
        self.assertEqual(difference.status, 2 if keys else 0, difference.output)
        deployment = self.again("deploy")
        self.assertNotIn("WARNING", deployment.stderr)
        before, self.known = self.known, self.task_ids()
        self.assertEqual([key for key in self.keys if before[key] != self.known[key]], list(keys))
        return difference.stdout + deployment.output


class EditedFiles(EditCase):
    at_once, budget_seconds = 4, 40

    def test_each_way_to_edit_is_deployed_once(self) -> None:
        paths = {key: self.write(key, "old") for key in ("edited", "renamed", "writable", "same-time", "same-path")}
        services = {key: idle(f"{path}:/file:ro") for key, path in paths.items()}
        services["writable"] = idle(f"{paths['writable']}:/file")
        services["same-path"] = idle(f"{paths['same-path']}:{paths['same-path']}")
        # This service could write all files, and does not.
        self.up(**services, neighbour=idle(f"{self.folder}:/all"))
        for key in ("edited", "writable", "same-path"):
            paths[key].write_text("new")
        self.replace(paths["renamed"], "new")
        before = paths["same-time"].stat()
        self.replace(paths["same-time"], "new")
        os.utime(paths["same-time"], ns=(before.st_atime_ns, before.st_mtime_ns))
        said = self.expect_replaced(*paths)
        self.assertEqual(said.count(f"{paths['renamed']} has changed"), 2, said)
        self.assertEqual(self.inside("renamed", "cat /file"), "new")
        self.expect_replaced()

    def test_equal_content_folders_large_files_and_the_system_are_no_difference(self) -> None:
        touched, same = self.write("touched", "old"), self.write("same", "old")
        inner, large = self.write("conf/inner", "old"), self.write("large", "a" * (5 << 20))
        system = f"/run/{self.name}.conf"
        self.on("n2", "sh", "-c", f"echo old >{system}")
        sources = (touched, same, inner.parent, large, system, "/proc/uptime")
        self.up(web=idle(*(f"{source}:/bound{index}:ro" for index, source in enumerate(sources))))
        touched.touch()
        self.replace(same, "old")
        inner.write_text("new")
        large.write_text("b" * (5 << 20))
        self.on("n2", "sh", "-c", f"echo new >{system}")
        self.expect_replaced()
        # The task still has the file from before the checkout.
        same.write_text("new")
        self.expect_replaced("web")

    def test_what_services_write_is_no_edit(self) -> None:
        own, twin, log = (self.write(name, "old") for name in ("own.conf", "twin.conf", "log"))
        made, moved = self.write("out/made.conf", "old"), self.write("out/moved.conf", "old")
        self.up(
            own=idle(f"{own}:/file"), twin=idle(f"{twin}:{twin}"), sharer=idle(f"{own}:/file:ro"),
            logger=idle(f"{log}:/log", command=["sh", "-c", "exec >>/log; echo started; exec sleep 999"]),
            reader=idle(f"{made}:/made:ro", f"{moved}:/moved:ro"), maker=idle(f"{made.parent}:/out"))
        self.inside("own", "echo new >/file")
        self.inside("twin", f"echo new >{twin}")
        self.inside("maker", "cd /out; echo new >made.conf; echo new >next; mv next moved.conf")
        self.expect_replaced()
        self.replace(own, "mine")
        self.expect_replaced("own", "sharer")

    def test_a_variable_is_deployed_without_the_edit(self) -> None:
        path = self.write("file", "old")
        self.up(proxy=idle(f"{path}:/file:ro"), web=idle(environment=["LEVEL"]))
        self.replace(path, "new")
        self.swarmctl("stack", "env", "set", self.name, "LEVEL=debug", "--deploy")
        self.assertEqual(self.inside("web", "echo $LEVEL"), "debug")
        self.known["web"] = self.task_ids()["web"]
        self.expect_replaced("proxy")

    def test_a_deployers_edit_is_deployed(self) -> None:
        path = self.write("file", "old")
        self.bed.enrol("ann", "--deploy", self.name)
        self.swarmctl("stack", "allow", self.name, "--bind", f"{path}:ro")
        file = self.write("a.yml", {"services": {"web": idle(f"{path}:/file:ro")}})
        deploy = self.command_of("ann", "swarmctl", "stack", "deploy", "--resolve-image=never", "-c", file, self.name)
        self.execute(*deploy)
        self.replace(path, "new")
        self.execute(*deploy)
        self.assertEqual(self.inside("web", "cat /file"), "new")


class EditedFilesAfterRestarts(EditCase):
    budget_seconds = 20

    def test_hashes_and_writers_outlive_the_daemon(self) -> None:
        paths = {key: self.write(key, "old") for key in ("before", "meanwhile", "after", "state", "later-state")}
        self.up(**{key: idle(f"{path}:/file") for key, path in paths.items()})
        self.inside("state", "echo own >/file")
        self.expect_replaced()
        paths["before"].write_text("new")
        self.kill("n2")
        paths["meanwhile"].write_text("new")
        self.start("n2")
        self.becomes(lambda: self.inside("later-state", "echo own >/file; cat /file"), "own")
        paths["after"].write_text("new")
        self.expect_replaced("before", "meanwhile", "after")
