"""Tests of scenarios/run.py from outside, in a small project whose scenarios need no lab."""

import os
import shutil
import subprocess
import tempfile
import textwrap
import unittest
from pathlib import Path
from xml.etree import ElementTree

TESTS = Path(__file__).resolve().parents[1]
HEAD = """
import os, threading, unittest
from harness import LabCase, basic, slow

class Case(LabCase):
    @classmethod
    def setUpClass(cls): pass
    def needs(self, feature): self.assertIn(feature, (self.programs / "features").read_text())
"""
FEATURES = """
class Features(Case):
    def test_a(self): self.needs("a")
    def test_b(self): self.needs("b")
"""


@unittest.skipUnless(os.geteuid() == 0, "namespaces need root")
class RunnerTests(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.tests = self.folder / "project/Tests"
        shutil.copytree(TESTS / "harness", self.tests / "harness")
        (self.tests / "scenarios").mkdir()
        shutil.copy(TESTS / "scenarios/run.py", self.tests / "scenarios")
        self.today = self.folder / "programs"
        self.today.mkdir()
        (self.today / "features").write_text("a")
        (self.today / "swarmctl").touch()

    def outcomes(self, source: str, *words: str, status: int) -> dict[str, str]:
        (self.tests / "scenarios/test_it.py").write_text(HEAD + textwrap.dedent(source))
        xunit = self.folder / "xunit"
        xunit.write_text("<testsuite/>")
        command = [self.tests / "scenarios/run.py", self.today, "--xunit", xunit, *words]
        done = subprocess.run(command, capture_output=True, text=True)
        self.output = done.stdout + done.stderr
        self.assertEqual(done.returncode, status, self.output)
        cases = ElementTree.parse(xunit).getroot()
        return {case.get("name").rpartition(".test_")[2]: case[0].tag if len(case) else "passed" for case in cases}

    def test_only_a_whole_run_passes(self) -> None:
        source = """
            class Parts(Case):
                def test_whole(self): pass
                def test_skips_a_part(self):
                    with self.subTest(): self.skipTest("no input")
                def test_fails_a_part(self):
                    with self.subTest(): self.fail("\\0")
            class Crashes(Case):
                def test_crashes(self): os._exit(0)
            class NoInput(Case):
                @classmethod
                def setUpClass(cls): raise unittest.SkipTest("no input")
                def test_no_input(self): pass
            class NoLab(Case):
                @classmethod
                def setUpClass(cls): raise OSError
                def test_no_lab(self): pass
            class Hangs(Case):
                budget_seconds = 0.1
                def test_hangs(self): threading.Event().wait()
        """
        expected = {"whole": "passed", "skips_a_part": "skipped", "no_input": "skipped"}
        expected |= dict.fromkeys(("fails_a_part", "crashes", "no_lab", "hangs"), "failure")
        self.assertEqual(self.outcomes(source, status=1), expected)

    def test_a_story_ends_at_its_first_failure(self) -> None:
        source = FEATURES + "    def test_c(self): pass\n"
        self.assertEqual(self.outcomes(source, status=1)["c"], "passed")
        found = self.outcomes(source + "    is_story = True", status=1)
        self.assertEqual(found, {"a": "passed", "b": "failure", "c": "skipped"})

    def test_figures_are_printed(self) -> None:
        self.outcomes("class Counts(Case):\n    def test_a(self): self.figures = '7 requests'", status=0)
        self.assertIn("7 requests", self.output)

    def test_each_class_is_either_basic_or_not(self) -> None:
        source = """
            @basic
            class First(Case):
                def test_a(self): pass
            class Second(First):
                test_a = None
                def test_b(self): pass
        """
        self.assertEqual(self.outcomes(source, "--basic", status=0), {"a": "passed"})
        self.assertEqual(self.outcomes(source, "--no-basic", status=0), {"b": "passed"})
        self.assertEqual(self.outcomes(source, status=0), {"a": "passed", "b": "passed"})

    def test_slow_ones_need_all(self) -> None:
        source = FEATURES.replace("def test_b", "@slow\n    def test_b")
        self.assertEqual(self.outcomes(source, status=0), {"a": "passed"})
        self.assertEqual(self.outcomes(source, "--all", status=1), {"a": "passed", "b": "failure"})

    def test_running_nothing_is_no_success(self) -> None:
        self.outcomes(FEATURES, "test_c", status=1)
        self.outcomes(FEATURES + "import missing", "--list", status=1)
