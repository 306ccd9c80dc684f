"""The package's preinst, with a fake swarmctl. It installs nothing, and sees only the processes that a test starts."""

import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
SOURCE = (ROOT / "Sources/Cluster/ClusterModel/EngineVersion.swift").read_text()
CURRENT, LAST = (
    ".".join(re.findall(rf"let {name}\b.* = EngineVersion\((\d+), (\d+), (\d+)\)", SOURCE)[0])
    for name in ("current", "lastRelease")
)
OLD = "0.8.0"
OWN_PROCESSES = ("unshare", "--map-root-user", "--pid", "--fork", "--mount-proc")
# Prints the variable that belongs to its command, and fails if that is empty.
SWARMCTL = """#!/bin/sh
case $1 in
--version) answer=$INSTALLED ;;
info) answer=$INFO ;;
node) answer=$NODES ;;
esac
[ -n "$answer" ] && echo "$answer"
"""
# Starts a process with a supervisor's command line, and waits until it has that.
SUPERVISOR = """
mkfifo started; echo 'echo >started; sleep 100; :' >monitor
(exec -a container-init sh monitor) >/dev/null 2>&1 &
read -r <started
"""


def can_unshare() -> bool:
    return subprocess.run([*OWN_PROCESSES, "true"], capture_output=True, check=False).returncode == 0


@unittest.skipUnless(can_unshare(), "it needs namespaces of its own")
class Preinst(unittest.TestCase):
    def preinst(self, installed: str, state: str = "", nodes: str = "", containers: bool = True) -> tuple[int, str]:
        """Without `state` the daemon does not answer, and without `nodes` it lists none."""
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "swarmctl").write_text(SWARMCTL)
        (folder / "swarmctl").chmod(0o755)
        (folder / "deploy").symlink_to(ROOT / "deploy")
        script = (ROOT / "deploy/package/debian/preinst").read_text()
        (folder / "preinst").write_text(script.replace("@VERSION@", CURRENT))
        answers = {
            "INSTALLED": "" if installed == "0.1.0" else f"swarmctl {installed}",
            "INFO": state and f"{installed} {state}",
            "NODES": nodes,
        }
        done = subprocess.run(
            [*OWN_PROCESSES, "bash", "-c", f"{SUPERVISOR if containers else ''} sh preinst upgrade {installed}"],
            cwd=folder,
            env={"PATH": f"{folder}:{os.environ['PATH']}", **answers},
            capture_output=True,
            text=True,
            check=False,
        )
        return done.returncode, done.stdout + done.stderr

    def assert_passes(self, outcome: tuple[int, str]) -> None:
        self.assertEqual(outcome, (0, ""))

    def assert_refuses(self, outcome: tuple[int, str], *texts: str) -> None:
        self.assertEqual(outcome[0], 1, outcome[1])
        for text in (f"Upgrade all nodes to {LAST} first", "systemctl stop swarm-containers", "with data", *texts):
            self.assertIn(text, outcome[1])

    def test_a_single_machine_upgrades_from_any_version(self) -> None:
        self.assert_passes(self.preinst("0.1.0", "active", "a 0.1.0"))
        self.assert_passes(self.preinst(OLD, "inactive"))

    def test_the_last_release_upgrades_node_by_node(self) -> None:
        self.assert_passes(self.preinst(LAST, "active", f"a {LAST}\nb {CURRENT}\nc "))
        for state in ("active", "locked", ""):
            self.assert_passes(self.preinst(LAST, state))

    def test_a_manager_names_each_old_node(self) -> None:
        self.assert_refuses(self.preinst(OLD, "active", f"a {OLD}\nb 0.1.0"), f"and a runs {OLD}, b runs 0.1.0.")
        self.assert_refuses(self.preinst(LAST, "active", f"a {LAST}\nb {OLD}"), f"and b runs {OLD}.")

    def test_an_old_worker_refuses_even_while_it_has_no_task(self) -> None:
        outcome = self.preinst(OLD, "active", containers=False)
        self.assert_refuses(outcome, f"runs {OLD}")
        self.assertNotIn("only node", outcome[1])

    def test_containers_without_an_answer_may_be_of_a_cluster(self) -> None:
        for version, state in ((OLD, ""), ("0.1.0", ""), (OLD, "locked")):
            self.assert_refuses(self.preinst(version, state), f"runs {version}", "If this is the only node")

    def test_a_stopped_node_upgrades_from_any_version(self) -> None:
        self.assert_passes(self.preinst("0.1.0", containers=False))

    def test_an_upgraded_manager_reinstalls_before_the_others_are_back(self) -> None:
        self.assert_passes(self.preinst(CURRENT, "active", f"a {CURRENT}\nb {OLD}"))
