"""A mixed cluster: tasks go only where their image runs, and a manager of the right architecture builds it.

A preloaded `uname` makes n2 report ARM64. Its containers still run this machine's programs, so the tests compare where
tasks run, and what their builds saw as TARGETARCH.
"""

import json
import os
import shutil
import unittest

from harness import IMAGE, LabCase, slow
from harness.commands import Fault, run
from harness.forge import Repository
from harness.registry import Registry

UNAME = """#include <string.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <unistd.h>
int uname(struct utsname *name) {
    int result = syscall(SYS_uname, name);
    strcpy(name->machine, "aarch64");
    return result;
}
"""
DOCKERFILE = "FROM scratch\nADD box.tar /\nARG TARGETARCH\nENV BUILT=$TARGETARCH\n"
ON_X86, ON_ARM = [("n1", "amd64")], [("n2", "arm64")]


def stack(deploy: dict | None = None, **keys: object) -> dict:
    web = {"build": ".", "command": "sleep 999", "stop_signal": "KILL"} | keys
    web["deploy"] = {"update_config": {"monitor": "1s"}} | (deploy or {})
    return {"services": {"web": web}, "volumes": {"data": {}}}


def on(node: str) -> dict:
    return {"placement": {"constraints": [f"node.hostname=={node}"]}}


@unittest.skipUnless(os.uname().machine == "x86_64", "the other architecture is ARM64")
class BuildCase(LabCase):
    def setUp(self) -> None:
        self.write("Dockerfile", DOCKERFILE)
        shutil.copy(self.image_archive, self.folder)
        self.web = f"{self.name}_web"

    def up(self, file: dict, *words: str, **options: object) -> str:
        path = self.write("compose.yml", file)
        return self.swarmctl("stack", "deploy", "--timeout=40s", "-c", path, *words, self.name, **options).output

    def places(self) -> list[tuple[str, str]]:
        """The node of each task, and the architecture of its build."""
        names = {node["ID"]: node["Description"]["Hostname"] for node in self.bed.get("/nodes")}
        built = ("sh", "-c", "echo $BUILT")
        return [(names[it["NodeID"]], self.swarmctl("exec", it["ID"], *built).text) for it in self.tasks(self.web)]

    def refused(self, file: dict, reason: str) -> None:
        before = [task["ID"] for task in self.tasks(self.web)]
        self.assertIn(reason, self.up(file, must_succeed=False))
        self.assertEqual([task["ID"] for task in self.tasks(self.web)], before)


class OneArchitecture(BuildCase):
    at_once, budget_seconds = 2, 40

    def test_foreign_platform_stops_no_task(self) -> None:
        self.up(stack({"mode": "global"}, platform="linux/amd64"))
        self.refused(stack({"mode": "global"}, platform="linux/arm64"), "asks for arm64")

    def test_services_that_may_wait_and_32_bits_still_deploy(self) -> None:
        file = stack(platform="linux/386")
        for name, deploy in {"agent": {"mode": "global"}, "idle": {"replicas": 0}, "pending": {}}.items():
            file["services"][name] = stack(deploy, platform="linux/arm64")["services"]["web"]
        self.up(file, "--detach")
        self.becomes(self.places, ON_X86)
        self.up(file, "--detach")

    def test_platforms_of_a_build_that_is_not_due_do_not_count(self) -> None:
        self.up(stack(image=IMAGE, build={"context": ".", "platforms": ["linux/arm64"]}))

    def test_replica_runs_on_while_its_update_waits_for_another_architecture(self) -> None:
        self.up(stack())
        self.swarmctl("import", "--platform=linux/arm64", "box.tar", self.name)
        self.swarmctl("service", "update", "-d", "--image", self.name, self.web)
        self.becomes(
            lambda: "unsupported platform" in self.swarmctl("service", "ps", "--no-trunc", self.web).text, True
        )
        self.assertEqual(self.places(), ON_X86)


@slow
class TwoArchitectures(BuildCase):
    managers, at_once, budget_seconds = 2, 3, 120

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()
        library, daemon = cls.bed.work / "uname.so", cls.bed.work / "swarmd"
        run("gcc", "-shared", "-fPIC", "-o", library, "-xc", "-", input=UNAME)
        daemon.write_text(f'#!/bin/sh\nLD_PRELOAD={library} exec "{cls.programs}/swarmd" "$@"\n')
        daemon.chmod(0o755)
        cls.bed.control("kill", "n2")
        cls.bed.control("start", "--swarmd", str(daemon), "n2")
        cls.bed.wait_for_nodes()

    def setUp(self) -> None:
        super().setUp()
        self.becomes(lambda: self.bed.get("/nodes/n2")["Description"]["Platform"]["Architecture"], "aarch64")

    def test_files_choose_the_builder(self) -> None:
        self.write("site/page", "shipped")
        self.up(stack(platform="linux/arm64", volumes=["./site:/site:ro"]), "--ship-files")
        self.assertEqual(self.places(), ON_ARM)
        self.assertEqual(self.swarmctl("exec", f"{self.web}.1", "cat", "/site/page").text, "shipped")
        for_x86 = {"context": ".", "platforms": ["linux/amd64"]}
        self.up(stack(build=for_x86), node="n2")
        self.assertEqual(self.places(), ON_X86)
        self.refused(stack(build=for_x86, platform="linux/arm64"), "is built for one architecture")

    def test_builds_follow_the_volume(self) -> None:
        self.up(stack(on("n2"), volumes=["data:/data"]), node="n2")
        self.write("Dockerfile", DOCKERFILE + "ENV VERSION=2\n")
        self.up(stack(volumes=["data:/data"]))
        self.assertEqual(self.places(), ON_ARM)
        self.swarmctl("exec", f"{self.web}.1", "touch", "/data/kept")
        tolerant = {"update_config": {"failure_action": "continue"}}
        self.refused(stack(tolerant, volumes=["data:/data"], platform="linux/amd64"), "its volumes are on node n2")
        move = ("volume", "move", f"{self.name}_data", "n1")
        self.assertIn("unsupported platform", self.swarmctl(*move, must_succeed=False).stderr)
        self.up(stack(volumes=["data:/data"], platform="linux/amd64"), "--detach")
        self.assertEqual(self.places(), ON_ARM)
        self.becomes(lambda: "volume move" in self.swarmctl("service", "ps", "--no-trunc", self.web).text, True)
        self.swarmctl(*move)
        self.becomes(self.places, ON_X86)
        self.swarmctl("exec", f"{self.web}.1", "ls", "/data/kept")

    def test_commits_run_on_either_architecture_under_one_leader(self) -> None:
        repository = Repository(self.forge.folder / self.name)
        shutil.copy(self.image_archive, repository.folder)
        self.swarmctl("user", "add", self.name, "--view", self.name)
        for node, places in (("n2", ON_ARM), ("n1", ON_X86)):
            file = json.dumps(stack(on(node)))
            commit = repository.commit({"Dockerfile": DOCKERFILE, ".dockerignore": "*.yml", "compose.yml": file})
            self.swarmctl("git", "follow", self.name, self.forge.url(self.name))
            self.swarmctl("git", "sync", self.name)
            self.becomes(lambda: self.bed.get(f"/stacks/{self.name}/source").get("Deployed", {}).get("Commit"), commit)
            self.assertEqual(self.places(), places)
            audited = {it["Action"] for it in self.bed.get("/audit")["Entries"] if it.get("Commit") == commit}
            self.assertLessEqual({"build", "image push"}, audited)

    def test_hook_of_a_commit_runs_where_its_built_image_does(self) -> None:
        repository = Repository(self.forge.folder / self.name)
        shutil.copy(self.image_archive, repository.folder)
        file = stack(image="tools", platform="linux/arm64")
        hook = {"x-pre-deploy": {"image": "tools", "command": ["sh", "-c", "test $$NODE = n2"]}}
        file["services"]["other"] = stack(environment={"NODE": "{{.Node.Hostname}}"}, **hook)["services"]["web"]
        commit = repository.commit({"Dockerfile": DOCKERFILE, "compose.yml": json.dumps(file)})
        self.swarmctl("git", "follow", self.name, self.forge.url(self.name))
        self.becomes(lambda: self.bed.get(f"/stacks/{self.name}/source").get("Deployed", {}).get("Commit"), commit)

    def test_errors_of_the_other_manager_reach_the_client(self) -> None:
        (self.folder / "large").write_bytes(os.urandom(30 << 20))
        for line, reason in (("RUN echo $((6 * 7)) faults; false", "42 faults"), ("COPPY a b", "COPPY")):
            self.write("Dockerfile", DOCKERFILE + line)
            self.assertIn(reason, self.up(stack(platform="linux/arm64"), must_succeed=False))

    def test_earlier_build_of_the_own_manager_does_not_return(self) -> None:
        image = f"{self.name}:1"
        self.up(stack(on("n1"), image=image))
        self.refused(stack(image=image, platform="linux/arm64"), "deploy with --build")
        self.up(stack(on("n2"), image=image), "--build")
        self.up(stack(image=image))
        self.assertEqual(self.places(), ON_ARM)

    def test_digests_have_platforms_and_updates_strand_no_service(self) -> None:
        registry = self.enterContext(Registry(self.lab, self.port))
        for name in (self.name, f"{registry.host}/web"):
            self.swarmctl("build", "--push", "-t", name, ".", node="n2")
            digests = self.bed.get(f"/images/{name}/json", "n2")["RepoDigests"]
            pinned = next(digest for digest in digests if digest.startswith(name))
            self.up(stack({"mode": "global"}, build=None, image=pinned))
            self.assertEqual(self.places(), ON_ARM)
        self.swarmctl("service", "update", "--constraint-add=node.hostname==n2", self.web)
        for client in ("swarmctl", "docker"):
            update = self.client(client, "service", "update", "-d", "--image", IMAGE, self.web, must_succeed=False)
            self.assertIn("its image is for linux/amd64", update.stderr)
        self.assertEqual(self.places(), ON_ARM)

    def test_forwarded_requests_keep_the_callers_rights(self) -> None:
        path = f"/images/{IMAGE}/json"
        url = f"http://localhost{path}?node={self.bed.get('/nodes/n2')['ID']}"
        for socket, status in (("swarm.sock", "200"), ("view/swarm.sock", "403")):
            curl = ("curl", "-so", "/dev/null", "-w", "%{http_code}", "--unix-socket", f"/run/swarm/{socket}", url)
            self.assertEqual(self.on("n1", *curl).text, status)
        with self.assertRaisesRegex(Fault, "not the ID of a manager"):
            self.bed.get(f"{path}?node=n2")
