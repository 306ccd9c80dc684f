"""Tests of old-releases.py, in a small project whose build copies a program."""

import re
import shutil
import subprocess
import tarfile
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MAKEFILE = """deps:
build:
\ttest "$$BUILD_CACHE" = .build && mkdir -p .build/release && echo compiling && test ! -e ../../../broken
\tfor name in swarmd swarmctl container-init; do cp /bin/true .build/release/$$name; done
"""


class ReleasesTests(unittest.TestCase):
    def setUp(self) -> None:
        self.project = Path(self.enterContext(tempfile.TemporaryDirectory()), "project")
        shutil.copytree(ROOT / "Tests/harness", self.project / "Tests/harness")
        self.git("init", "--quiet")
        for text in (MAKEFILE, "$(error this is not the release)"):
            (self.project / "Makefile").write_text(text)
            self.git("add", "Makefile")
            self.git("-c", "user.name=t", "-c", "user.email=t@t.test", "commit", "--no-gpg-sign", "-m", "Change")
        self.commit = self.git("rev-parse", "--short", "HEAD~")
        (self.project / "Tests/releases.txt").write_text(f"0.1.0 0123abcd\n0.2.0 {self.commit}\n")

    def git(self, *words: str) -> str:
        return subprocess.check_output(["git", "-C", self.project, *words], text=True).strip()

    def build(self, *words: str, status: int = 0) -> str:
        script = self.project / "Tests/harness/runners/old-releases.py"
        done = subprocess.run([script, *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def test_a_release_is_built_once_also_after_a_failure(self) -> None:
        (self.project / "broken").touch()
        self.build(status=1)
        (self.project / "broken").unlink()
        self.assertRegex(self.build("--missing"), r"\Askipped: .* 0.2.0: make old-releases\n\Z")
        self.assertIn("compiling", self.build())
        with tarfile.open(self.build("0.2.0").removeprefix("0.2.0: ").strip()) as archive:
            self.assertEqual(archive.getnames(), ["swarmd", "swarmctl", "container-init"])
        self.assertEqual(self.build("--missing"), "")

    def test_the_cache_spares_the_build(self) -> None:
        cached = self.project.resolve().with_name("shared") / "released" / self.commit / "programs.tar.xz"
        cached.parent.mkdir(parents=True)
        cached.touch()
        self.assertEqual(self.build(), f"0.2.0: {cached}\n")

    def test_what_cannot_be_built_is_refused(self) -> None:
        self.assertIn("git fetch --unshallow", self.build("0.1.0", status=1))
        self.assertIn("only 0.1.0, 0.2.0", self.build("0.3.0", status=2))

    def test_the_list_has_the_former_versions_of_the_changelog(self) -> None:
        former = re.findall(r"^## (\S+)", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE)[:0:-1]
        listed = re.findall(r"^\d\S+", (ROOT / "Tests/releases.txt").read_text(), re.MULTILINE)
        self.assertIn(former, (listed, listed[:-1]))
