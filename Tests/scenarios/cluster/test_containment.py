"""The protections that the edition gives, and that an administrator demands. The metadata service is a mock."""

import json
import os
from typing import Any
from unittest import mock

from harness import IMAGE, LabCase, Result, basic, eventually, slow
from harness.case import PREFIX
from harness.forge import Repository

PRIVATE, METADATA = f"{PREFIX}.2", f"{PREFIX}.200"
# Prints whether root is the node's, the limit on processes, and the mocks that answer.
PROBE = (
    'echo is: $(awk \'{print $2 ? "mapped" : "root"; exit}\' /proc/self/uid_map)'
    " $(cat /sys/fs/cgroup/pids.max /sys/fs/cgroup/pids/pids.max 2>/dev/null)"
    f" $(wget -qO- {PRIVATE}:90/private 2>/dev/null) $(wget -qO- {METADATA}:90/metadata 2>/dev/null) ."
)
OPEN, DEFAULT, DEMANDED = "is: root max private metadata .", "is: mapped 4096 private .", "is: mapped 50 ."
WEB = {
    "image": IMAGE,
    "command": "httpd -f -h /www",
    "stop_signal": "KILL",
    "deploy": {"update_config": {"monitor": "1s"}},
}
DEMANDS = ("--userns", "--pids=50", "--egress=public")
LIMITED = {"userns_mode": "required", "pids_limit": 50}
CONTAINED = WEB | LIMITED | {"x-egress": "public"}
EDITION = "--edition=2027"


class ContainmentCase(LabCase):
    at_once, budget_seconds = 3, 60

    @classmethod
    def setUpClass(cls) -> None:
        cls.enterClassContext(mock.patch.dict(os.environ, SWARM_METADATA_ADDRESSES=METADATA))
        super().setUpClass()
        pages = cls.bed.work / "pages"
        pages.mkdir()
        for name in ("private", "metadata"):
            (pages / name).write_text(name)
        cls.bed.on("outside", "ip", "address", "add", METADATA, "dev", "eth0")
        cls.bed.on("outside", "sh", "-c", f"busybox httpd -p 90 -h {pages} >/dev/null 2>&1")
        cls.bed.on("n1", "swarmctl", "image", "push", IMAGE)

    def probe(self, key: str = "web") -> str:
        return self.swarmctl("exec", f"{self.name}_{key}", "sh", "-c", PROBE).text

    def ids(self) -> list[str]:
        return [task["ID"] for task in self.tasks(f"{self.name}_web")]

    def deployer(self, *words: object, client: str = "swarmctl", **options: Any) -> Result:
        return self.execute(*self.command_of(f"dev-{self.name}", client, *words), **options)

    def enrol(self) -> None:
        self.bed.enrol(f"dev-{self.name}", "--deploy", self.name)

    def release(self, services: dict[str, Any], *words: str, **options: Any) -> Result:
        path = self.write("compose.yml", {"services": services})
        return self.deployer("stack", "deploy", "--resolve-image=never", "-c", path, *words, self.name, **options)


@basic
class Containment(ContainmentCase):
    def test_edition_contains_a_service_unless_it_says_otherwise(self) -> None:
        self.deploy({"services": {"web": WEB}})
        self.assertEqual(self.probe(), OPEN)
        free = WEB | {"userns_mode": "host", "pids_limit": -1, "x-egress": "any"}
        self.deploy({"services": {"web": WEB, "free": free}}, EDITION, "--strict")
        self.assertEqual((self.probe(), self.probe("free")), (DEFAULT, OPEN))

    def test_demands_bind_the_next_change_of_a_deployer(self) -> None:
        self.enrol()
        self.release({"web": WEB})
        web, before = f"{self.name}_web", self.ids()
        self.assertIn(f"{web} stays", self.swarmctl("stack", "allow", self.name, *DEMANDS).stderr)
        refused = self.release({"web": WEB | {"user": "1"}}, must_succeed=False)
        for advice in ("userns_mode: required", "pids_limit: 50", 'x-egress: "public"'):
            self.assertIn(advice, refused.stderr)
        for words in (("service", "run", web, "--", "true"), ("exec", web, "true")):
            self.assertIn("could not", self.deployer(*words, must_succeed=False).stderr)
        self.assertEqual((self.ids(), self.probe()), (before, OPEN))
        self.release({"web": CONTAINED})
        self.assertEqual(self.deployer("service", "run", web, "--", "sh", "-c", PROBE).text, DEMANDED)
        self.assertIn("an administrator", self.deployer("service", "rollback", web, must_succeed=False).stderr)
        for option in ("--userns=auto", "--limit-pids=51", "--container-label-add=swarm.egress=any"):
            self.assertIn(
                "an administrator", self.deployer("service", "update", option, web, must_succeed=False).stderr
            )
        self.assertEqual(self.probe(), DEMANDED)

    def test_client_that_drops_the_limit_on_processes_is_warned(self) -> None:
        file = {"version": "3.8", "x-swarm-edition": 2027, "services": {"web": WEB | {"deploy": {"replicas": 0}}}}
        self.deploy(file)
        for is_lost in (True, False):
            self.assertEqual("loses its limit of 4096" in self.deploy(file, client="docker").output, is_lost)

    def test_administrator_is_warned_of_a_pattern_beside_demands(self) -> None:
        def warns(*words: str) -> bool:
            return f"lack the demands on {self.name}" in self.swarmctl(*words).stderr

        allow, pattern = ("stack", "allow", self.name), f"--deploy={self.name}*"
        self.assertFalse(warns(*allow, "--userns"))
        self.assertFalse(warns("user", "add", f"exact-{self.name}", "--deploy", self.name))
        self.assertFalse(warns(*allow, "--pids=60"))
        self.assertTrue(warns("user", "add", f"wide-{self.name}", pattern))
        self.assertTrue(warns(*allow, "--pids=50"))
        self.assertFalse(warns(*allow, "--port=8443"))

    def test_check_notes_a_kernel_that_refuses_egress_rules(self) -> None:
        self.assertNotIn("x-egress", self.on("n1", "swarmctl", "check", must_succeed=False).stdout)
        nft = self.write("nft", '#!/bin/sh\ntest "$1" != --check\n')
        script = f"chmod +x {nft} && mount --bind {nft} /usr/sbin/nft && swarmctl check"
        result = self.on("n1", "unshare", "-m", "sh", "-c", script, must_succeed=False)
        self.assertRegex(result.stdout, "note: .*x-egress")

    def test_demands_bind_builds_and_leave_the_owners_of_files(self) -> None:
        self.enrol()
        self.write("app/Dockerfile", f"FROM {IMAGE}\nRUN {PROBE}; touch /a /b; chown 7:8 /b; rm -r /www\n")
        build, image = ("build", "--no-cache", "app"), f"{self.name}/web"
        self.assertIn(OPEN, self.deployer(*build).output)
        self.swarmctl("stack", "allow", self.name, *DEMANDS)
        for name in ((), ("-t", image)):
            self.assertIn(DEMANDED, self.deployer(*build, *name).output)
        owners = self.swarmctl("run", "--rm", image, "sh", "-c", "test ! -e /www && stat -c %u:%g / /a /b")
        self.assertEqual(owners.text.split(), ["0:0", "0:0", "7:8"])


class NodeOfUserData(ContainmentCase):
    @classmethod
    def setUpClass(cls) -> None:
        # Tests/machines/package/first-boot.sh checks that the user data sets it.
        cls.enterClassContext(mock.patch.dict(os.environ, SWARM_CLOSE_METADATA="1"))
        super().setUpClass()

    def test_metadata_is_closed_unless_a_service_opens_it(self) -> None:
        closed = OPEN.replace(" metadata", "")
        self.deploy({"services": {"web": WEB, "free": WEB | {"x-egress": "any"}}})
        self.assertEqual((self.probe(), self.probe("free")), (closed, OPEN))
        self.assertEqual(self.swarmctl("run", "--rm", IMAGE, "sh", "-c", PROBE).text, closed)


@slow
class ContainmentElsewhere(ContainmentCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()

    def test_defaults_step_back_where_they_do_not_fit(self) -> None:
        self.swarmctl("network", "create", "--config-only", "--subnet=10.98.0.0/24", "--opt=parent=eth0", "wire")
        self.swarmctl("network", "create", "--driver=macvlan", "--scope=swarm", "--config-from=wire", "lan")
        idle = WEB | {"command": "sleep 999"}
        services = {
            "web": WEB,
            "side": idle | {"network_mode": "service:web"},
            "host": idle | {"network_mode": "host"},
            "strong": idle | {"privileged": True},
            "guest": idle | {"network_mode": "service:strong"},
            "lan": idle | {"networks": ["lan"]},
        }
        file = {"services": services, "networks": {"lan": {"external": True}}}
        self.deploy(file, EDITION, "--strict")
        found = [self.probe(key) for key in ("side", "host", "strong")]
        self.assertEqual(found, [DEFAULT, "is: root 4096 private metadata .", "is: root 4096 private ."])
        before = self.ids()
        self.deploy(file, EDITION)
        self.deploy(self.swarmctl("stack", "export", self.name).stdout)
        self.assertEqual(self.ids(), before)

    def test_requested_protection_is_not_dropped(self) -> None:
        wishes = {
            "runsc": {"runtime": "runsc"},
            "keep-id": {"userns_mode": "keep-id"},
            "none.json": {"security_opt": ["seccomp=none.json"]},
            "privileged": {"userns_mode": "auto", "privileged": True},
        }
        for word, keys in wishes.items():
            refused = self.deploy({"services": {"web": WEB | keys}}, must_succeed=False)
            self.assertEqual(refused.status, 1)
            self.assertIn(word, refused.stderr)
        self.assertNotIn(self.name, self.swarmctl("service", "ls").stdout)

    def test_task_does_not_start_without_its_apparmor_profile(self) -> None:
        web = WEB | {"security_opt": ["apparmor=no-such-profile"]}
        self.swarmctl("update", "--apparmor=false")
        free = web | {"labels": {"swarm.apparmor.required": "false"}}
        self.deploy({"services": {"web": WEB, "free": free}})
        refused = self.deploy({"services": {"web": web, "free": free}}, must_succeed=False)
        self.assertNotEqual(refused.status, 0)
        self.assertIn("AppArmor", refused.output)

    def test_stack_with_a_sidecar_and_a_hook_meets_new_demands(self) -> None:
        self.enrol()
        side = WEB | {"command": "sleep 999", "network_mode": "service:web"}
        self.release({"web": WEB, "side": side})
        self.swarmctl("stack", "allow", self.name, *DEMANDS)
        broken = {"web": CONTAINED, "side": side | LIMITED | {"command": "false"}}
        self.assertEqual(self.release(broken, "--on-failure=rollback", must_succeed=False).status, 2)
        self.becomes(lambda: (self.probe(), self.probe("side")), (OPEN, OPEN))
        hook = {"x-pre-deploy": ["sh", "-c", PROBE.replace("$", "$$")]}
        self.assertIn(DEMANDED, self.release({"web": CONTAINED | hook, "side": side | LIMITED}).output)
        self.becomes(lambda: self.probe("side"), DEMANDED)
        self.assertIn("an administrator", self.deployer("stack", "rollback", self.name, must_succeed=False).stderr)
        self.swarmctl("stack", "rollback", self.name)
        self.becomes(self.probe, OPEN)

    def test_deployer_rolls_back_a_failed_attempt_to_meet_demands(self) -> None:
        self.enrol()
        self.release({"web": WEB})
        self.swarmctl("stack", "allow", self.name, *DEMANDS)
        broken = {"web": CONTAINED | {"command": "false"}}
        self.assertNotEqual(self.release(broken, "--on-failure=keep", must_succeed=False).status, 0)
        self.deployer("stack", "rollback", self.name)
        self.becomes(self.probe, OPEN)

    def test_failed_deployment_also_undoes_a_completed_update(self) -> None:
        self.enrol()
        self.release({"web": WEB})
        self.swarmctl("stack", "allow", self.name, *DEMANDS)
        late = CONTAINED | {"depends_on": ["web"], "x-pre-deploy": ["sh", "-c", "sleep 8; false"]}
        failed = self.release({"web": CONTAINED, "late": late}, "--on-failure=rollback", must_succeed=False)
        self.assertIn("rolled back", failed.output)
        self.becomes(self.probe, OPEN)

    def test_repeated_option_makes_one_rule(self) -> None:
        listed = self.swarmctl("stack", "allow", self.name, "--egress=public", f"--egress={PRIVATE}:90")
        self.assertIn(f"public,{PRIVATE}:90", listed.stdout)

    def test_demands_bind_dockers_client_until_they_are_removed(self) -> None:
        self.enrol()
        self.swarmctl("stack", "allow", self.name, *DEMANDS)
        self.assertIn("an administrator", self.release({"web": WEB}, client="docker", must_succeed=False).stderr)
        labels = ["swarm.userns=required", "swarm.egress=public"]
        self.release(
            {"web": WEB | {"labels": labels, "deploy": {"resources": {"limits": {"pids": 50}}}}}, client="docker"
        )
        self.becomes(self.probe, DEMANDED)
        self.write("app/Dockerfile", f"FROM {IMAGE}\nRUN {PROBE}\n")
        self.assertIn(DEMANDED, self.deployer("buildx", "build", "app", client="docker").output)
        self.swarmctl("stack", "allow", self.name, "--remove", *DEMANDS)
        self.release({"web": WEB})
        self.assertEqual(self.probe(), OPEN)

    def test_demands_bind_commits_and_their_builds(self) -> None:
        def commit(web: dict[str, Any]) -> str:
            file = {"services": {"web": web | {"image": None, "build": "."}}}
            return repository.commit(
                {"compose.yml": json.dumps(file), "Dockerfile": f"FROM {IMAGE}\nRUN {PROBE} >/built"}
            )

        repository = Repository(self.forge.folder / self.name)
        self.swarmctl("stack", "allow", self.name, *DEMANDS)
        commit(WEB)
        self.swarmctl("git", "follow", self.name, self.forge.url(self.name), "--interval=2s")
        eventually(lambda: self.assertIn("userns_mode: required", str(self.bed.get(f"/stacks/{self.name}/source"))))
        self.bed.await_source(self.name, "deployed", commit=commit(CONTAINED))
        self.assertEqual(self.swarmctl("exec", f"{self.name}_web", "cat", "/built").text, DEMANDED)
        self.assertEqual(self.probe(), DEMANDED)
