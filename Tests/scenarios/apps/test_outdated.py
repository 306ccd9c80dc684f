"""What `stack outdated` advises, and how checks and schedules cope with a registry's trouble."""

import json
from typing import Any

from image_updates import EVERY_MINUTE, UpdateCase
from registries import RegistryCase

from harness import Result, slow, wait_for
from harness.receiver import Receivers
from harness.registry import error


class AdvisedTags(UpdateCase):
    budget_seconds, at_once = 30, 3

    def outdated_text(self, running: str, years: dict[str, int]) -> str:
        """Publishes tags whose images were built in these years, and checks a service with one of them."""
        for tag, year in years.items():
            self.registry.publish(f"{self.name}:{tag}", built=f"{year}-06-01T00:00:00Z")
        self.release(
            "--detach",
            image=f"{self.registry.host}/{self.name}:{running}",
            deploy={"replicas": 0},
        )
        return self.swarmctl("stack", "outdated", self.name).text

    def test_new_major_version_is_shown_but_not_advised(self) -> None:
        text = self.outdated_text(
            "16-alpine", {"16-alpine": 2025, "17-alpine": 2025, "18-alpine": 2025}
        )
        self.assertRegex(text, "18-alpine is a new major version.*data")
        self.assertNotIn("deploy it with", text)
        row = self.outdated()
        self.assertEqual(row["NewerImages"], [row["NewMajorImage"]])

    def test_old_stray_tag_is_left_out_and_measured_once(self) -> None:
        text = self.outdated_text(
            "5.1.2", {"5.1.2": 2025, "5.1.3": 2025, "6.0.0": 2026, "14.3.9": 2021}
        )
        self.assertRegex(
            text,
            r"deploy it with: image: \S+:5\.1\.3\n.*6\.0\.0 is a new major version",
        )
        self.assertNotIn("14.3.9", text)
        self.becomes(
            lambda: (
                len(self.registry.requests(f"GET /v2/{self.name}/manifests/sha256:"))
                >= 3
            ),
            True,
        )
        pulls = self.registry.requests(f"GET /v2/{self.name}/manifests/")
        self.assertEqual(self.swarmctl("stack", "outdated", self.name).text, text)
        self.assertEqual(
            self.registry.requests(f"GET /v2/{self.name}/manifests/"), pulls
        )

    def test_suffix_of_one_release_cannot_be_compared(self) -> None:
        text = self.outdated_text(
            "4.0.15-ls255", {"4.0.15-ls255": 2025, "4.0.16-ls290": 2026}
        )
        self.assertRegex(text, "^Cannot compare .*-ls255")
        self.assertNotIn("No service has", text)


class TroubledCase(RegistryCase):
    def deploy_images(self, *names: str, **keys: Any) -> None:
        self.publish()
        self.registry.fixed["/tags/list"] = (200, b'{"tags": ["1"]}', {})
        self.registry.has_public_tokens = True
        common = {
            "command": "sleep 999",
            "stop_signal": "KILL",
            "deploy": {"replicas": 0},
        } | keys
        services = {
            name: {"image": f"{self.registry.host}/{name}:1"} | common for name in names
        }
        self.swarmctl(
            "stack",
            "deploy",
            "--detach",
            "-c",
            self.write("compose.yml", {"services": services}),
            self.name,
        )

    def outdated(self) -> Result:
        self.registry.requests.clear()
        return self.swarmctl(
            "stack", "outdated", "--json", self.name, must_succeed=False
        )

    def errors(self) -> dict[str, str]:
        return {
            row["Name"][-1]: row["Error"]
            for row in json.loads(self.outdated().stdout)["Services"]
            if "Error" in row
        }


class TroubledRegistries(TroubledCase):
    budget_seconds, at_once = 35, 4

    def test_brief_rate_limit_is_waited_out(self) -> None:
        self.deploy_images(*"abcd")
        for headers in ({}, {"Retry-After": "1"}):
            self.registry.once = {
                part: error(429, "slow down", headers)
                for part in ("/manifests/", "/tags/", "/token")
            }
            # A token that the registry no longer accepts makes the manager ask for another.
            challenge = {
                "WWW-Authenticate": f'Bearer realm="http://{self.registry.host}/token"'
            }
            self.registry.once["/d/manifests/"] = error(401, "expired", challenge)
            self.assertEqual((self.errors(), self.registry.once), ({}, {}))

    def test_lasting_rate_limit_ends_the_check(self) -> None:
        self.deploy_images(*"abcd")
        self.registry.fixed["/manifests/"] = error(429, "slow down")
        self.assertEqual(list(self.errors()), list("abcd"))
        self.assertEqual(
            {request.path for request in self.registry.requests}, {"/v2/a/manifests/1"}
        )

    def test_broken_repository_spoils_no_other(self) -> None:
        self.deploy_images(*"abcd")
        self.registry.fixed = {
            "/v2/a/": error(500, "broken"),
            "/v2/c/tags/": error(404, "unknown"),
        } | self.registry.fixed
        errors = self.errors()
        self.assertEqual(list(errors), ["a", "c"])
        self.assertIn("/c:1:", errors["c"])


@slow
class StoppedUpdates(TroubledCase):
    managers, budget_seconds = 3, 400

    def test_receivers_hear_once_also_from_a_new_leader(self) -> None:
        hook = self.enterContext(Receivers(self.host_address)).hook("ops")
        self.swarmctl("notify", "add", "ops", hook.url)
        self.deploy_images(
            "a", "b", deploy={"replicas": 1}, **{"x-auto-update": EVERY_MINUTE}
        )

        def messages() -> list[str]:
            events = {
                it["Number"]: it
                for request in hook.accepted()
                for it in request.json["Events"]
            }
            return [
                event["Summary"]
                for event in events.values()
                if event["Kind"] == "image-update-failed"
            ]

        def await_run(fails: bool) -> None:
            def has_ended() -> bool:
                rows = self.bed.get("/swarm/outdated")["Services"]
                return all(
                    ("Error" in row) == fails and not row["Updating"] for row in rows
                )

            self.registry.requests.clear()
            wait_for(
                "a scheduled run",
                lambda: any(
                    "/b/manifests/1" in it.path for it in self.registry.requests
                ),
            )
            wait_for("its end", has_ended)

        self.becomes(
            lambda: [task["Status"]["State"] for task in self.bed.get("/tasks")],
            ["running"] * 2,
        )
        summary = (
            f"Automatic updates of {self.name}_a, {self.name}_b have stopped working"
        )
        self.registry.expired_status = 403
        self.becomes(messages, [summary])
        leader = self.bed.await_leader()
        self.kill(leader)
        self.bed.await_leader(other_than=leader)
        self.start(leader)
        await_run(fails=True)
        self.registry.expired_status = 0
        await_run(fails=False)
        self.assertEqual(messages(), [summary])
        self.registry.expired_status = 403
        self.becomes(messages, [summary] * 2)
