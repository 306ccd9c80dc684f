"""What an image update leaves out: data without a backup, and services that opt out."""

import json
from typing import Any

from image_updates import BRIEF, UpdateCase

from harness import IMAGE, Result, slow
from harness.distribution import CRASH, SERVE

LEAP_DAY = "0 3 29 2 *"
WATCHTOWER = "com.centurylinklabs.watchtower"
HINT = "makes no backup of "


class HintCase(UpdateCase):
    def roll_out(self, services: dict[str, Any], *words: str, **top: Any) -> Result:
        services = {key: {"image": self.image, "deploy": BRIEF} | keys for key, keys in services.items()}
        path = self.write("compose.yml", {"services": services} | top)
        return self.swarmctl("stack", "deploy", "-c", path, *words, self.name)

    def unsaved(self, result: Result) -> list[str]:
        names = result.stderr.partition(HINT)[2].partition(", and no rollback")[0]
        return names.split(", ") if names else []

    def advice(self) -> list[dict[str, Any]]:
        listed = json.loads(self.swarmctl("status", "--json").text).get("Advice", [])
        return [item for item in listed if item["Kind"] == "no-backup"]


class UpdateHints(HintCase):
    budget_seconds, at_once = 40, 3

    def test_data_without_a_backup_is_named_until_it_is_declined(self) -> None:
        self.publish("one")
        media, top = self.folder / "media", {"x-auto-update": LEAP_DAY}
        media.mkdir()
        web = {"volumes": ["data:/data", f"{media}:/media", "/work"]}
        expected = [str(media), f"the unnamed volume of {self.name}_web at /work", f"volume {self.name}_data"]
        first = self.roll_out({"web": web}, "--strict", "--detach", volumes={"data": {}}, **top)
        self.assertEqual(self.unsaved(first), expected)
        self.assertEqual(self.unsaved(self.roll_out({"web": web}, volumes={"data": {}})), [])
        self.publish("two")
        self.assertEqual(self.unsaved(self.update()), expected)
        web["volumes"][1] = {"type": "bind", "source": str(media), "target": "/media", "x-backup": False}
        declined = self.roll_out({"web": web}, volumes={"data": {"x-backup": False}}, **top)
        self.assertEqual(self.unsaved(declined), expected[1:2])
        silent = self.roll_out({"web": web | {"x-backup": False}}, volumes={"data": {}}, **top)
        self.assertEqual(self.unsaved(silent), [])

    def test_update_without_names_skips_what_opts_out(self) -> None:
        old = self.publish("one")
        services = {
            "web": {}, "manual": {"x-auto-update": False}, "watched": {"labels": [f"{WATCHTOWER}.enable=false"]},
            "import": {"command": "true", "deploy": {"mode": "replicated-job"}},
        }
        said = self.roll_out(services, "--strict", **{"x-auto-update": LEAP_DAY}).stderr
        self.assertIn(f"services.watched: x-auto-update skips it, because it has the label {WATCHTOWER}", said)
        new = self.publish("two")
        text = self.swarmctl("stack", "update", self.name).text
        reasons = {"manual": "x-auto-update: false", "watched": WATCHTOWER, "import": "without a schedule"}
        for key, reason in reasons.items():
            self.assertRegex(text, f"Skipping {self.name}_{key}: .*{reason}")
        rows = self.bed.get("/swarm/outdated", stack=self.name)["Services"]
        running = {row["Name"].split("_")[1]: row["RunningDigest"] for row in rows}
        self.assertEqual(running, dict.fromkeys(services, old) | {"web": new})

    def test_opt_out_changes_no_task_and_runs_no_hook(self) -> None:
        def state() -> tuple[Any, ...]:
            service = self.bed.get(f"/services/{self.name}_web")
            return [task["ID"] for task in self.tasks(f"{self.name}_web")], service.get("PreviousSpec")

        self.publish("one")
        web = {"x-pre-deploy": "true"}
        self.roll_out({"web": web})
        before = state()
        for keys, outcome in [({"x-auto-update": False}, "No service is left"), ({}, "has the newest")]:
            text = self.roll_out({"web": web | keys}).output
            self.assertIn(f"Unchanged service {self.name}_web", text)
            self.assertNotIn("x-pre-deploy", text)
            self.assertEqual(state(), before)
            self.assertIn(outcome, self.swarmctl("stack", "update", self.name).text)


@slow
class FailedImageWithoutNames(HintCase):
    def test_failed_image_is_skipped_unless_it_is_named(self) -> None:
        self.publish("one")
        self.roll_out({"web": {}})
        self.publish(script=CRASH)
        self.assertEqual(self.swarmctl("stack", "update", self.name, must_succeed=False).status, 2)
        self.assertIn("the update to this image has failed", self.swarmctl("stack", "update", self.name).text)
        self.publish("three")
        self.assertIn("has the newest", self.swarmctl("stack", "update", self.name).text)


@slow
class HintsAndBackups(HintCase):
    def test_advice_and_hint_end_with_a_kit(self) -> None:
        self.publish("one", f"date >/var/lib/mysql/rows; {SERVE}")
        top = {"x-auto-update": LEAP_DAY}
        services = {key: {"volumes": [f"{key}:/var/lib/mysql"]} for key in ("a", "b")}
        self.roll_out(services, volumes={"a": {"x-backup": False}, "b": {"x-backup": False}})
        self.assertEqual(self.advice(), [])
        self.assertEqual(len(self.unsaved(self.roll_out(services, volumes={"a": {}, "b": {}}, **top))), 2)
        (advice,) = self.advice()
        self.assertIn(f"{self.name}_a, {self.name}_b", advice["Details"][0])

        self.swarmctl("kit", "create", self.folder / "kit", "--to", self.folder / "backups", RESTIC_PASSWORD="secret")
        self.assertEqual(self.advice(), [])
        media, films = self.folder.parent / "media", self.folder.parent / "films"
        media.mkdir()
        films.mkdir()
        volumes = dict.fromkeys("abc") | {"films": {"driver_opts": {"type": "none", "o": "bind", "device": str(films)}}}
        binds = ["c:/data", "./uploads:/uploads", f"{media}:/media", "films:/films"]
        services["c"] = {"image": IMAGE, "init": True, "command": "sleep 1d", "volumes": binds}
        self.assertEqual(self.unsaved(self.roll_out(services, volumes=volumes, **top)), [f"volume {self.name}_films"])
