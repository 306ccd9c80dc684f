"""Tests of mirror.py, with a script in place of the compiler."""
import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

COMPILER = """#!/bin/bash
cd "$(dirname "$0")/../.." && mkdir -p .build/release || exit 9
for crash in .build/crash-*; do [ ! -e "$crash" ] || { rm "$crash"; ulimit -c 0; kill -SEGV $$; }; done
mkdir .build/busy || exit 9
trap 'rmdir .build/busy' EXIT
[ ! -e .build/damage ] || { echo "error: unable to attach DB: file is not a database"; exit 1; }
! grep -q wrong Sources/* || { echo "$PWD/Sources/a:1:1: error: wrong"; exit 1; }
[ ! -e Sources/slow ] || sh -c 'echo waiting; exec sleep 100' ||
    { trap '' TERM; echo failed; touch .build/recorded; exit 1; }
state=$(stat -c '%n %i %y' Sources/*)
[ "$state" != "$(cat .build/state 2>/dev/null)" ] || exit 0
echo Compiling
cat Sources/* >.build/release/program
echo "$state" >.build/state
"""


class MirrorTests(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(tempfile.mkdtemp()).resolve()
        self.addCleanup(shutil.rmtree, self.folder)
        self.script(self.folder / "swift", "#!/bin/sh\necho 6.3\n")
        self.first = self.checkout("first", a="1")
        self.assertIn("Compiling", self.build(self.first))

    def script(self, path: Path, text: str) -> None:
        path.write_text(text)
        path.chmod(0o755)

    def checkout(self, name: str, **sources: str) -> Path:
        root = self.folder / name
        (root / "deploy/build").mkdir(parents=True)
        (root / "Sources").mkdir()
        (root / "Tests").mkdir()
        (root / "Package.swift").touch()
        for script in ("mirror.py", "stoppable.py", "build.sh", "cache-folder.sh"):
            shutil.copy(Path(__file__).resolve().parents[2] / "deploy/build" / script, root / "deploy/build")
        self.script(root / "deploy/build/swift-build.sh", COMPILER)
        for file, text in sources.items():
            (root / "Sources" / file).write_text(text)
        return root

    def start(self, root: Path) -> "subprocess.Popen[str]":
        environment = {"BUILD_CACHE": f"{self.folder}/cache", "PATH": f"{self.folder}:{os.environ['PATH']}"}
        return subprocess.Popen([root / "deploy/build/build.sh", "--product", "program"], text=True,
                                start_new_session=True,
                                env={**os.environ, **environment}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def build(self, root: Path, status: int = 0) -> str:
        process = self.start(root)
        output = process.communicate()[0]
        self.assertEqual(process.returncode, status, output)
        return output

    def program(self, root: Path) -> str:
        return (root / ".build/release/program").read_text()

    def test_an_equal_checkout_compiles_nothing(self) -> None:
        second = self.checkout("second", a="1")
        self.assertNotIn("Compiling", self.build(second))
        self.assertEqual(self.program(second), "1")

    def test_concurrent_checkouts_get_their_own_programs(self) -> None:
        roots = [self.checkout(name, **{name: name}) for name in "bcd"]
        for process in [self.start(root) for root in roots]:
            process.communicate()
        self.assertEqual([self.program(root) for root in [self.first, *roots]], ["1", "b", "c", "d"])

    def test_an_error_names_the_checkout_and_yields_no_program(self) -> None:
        second = self.checkout("second", a="1", b="wrong")
        self.assertIn(f"{second}/Sources/a:1:1: error", self.build(second, status=1))
        self.assertFalse((second / ".build/release").exists())
        self.assertNotIn("Compiling", self.build(self.first))

    def test_another_toolchain_compiles_again(self) -> None:
        self.script(self.folder / "swift", "#!/bin/sh\necho 6.4\n")
        self.assertIn("Compiling", self.build(self.first))

    def test_damage_compiles_again(self) -> None:
        (self.first / ".build/mirror/.build/damage").touch()
        self.assertIn("Compiling", self.build(self.first))

    def test_a_crash_of_swiftpm_is_retried_twice(self) -> None:
        second = self.checkout("second", a="2")
        for crashes, status in (("abc", 1), ("ab", 0)):
            for name in crashes:
                (self.first / f".build/mirror/.build/crash-{name}").touch()
            self.assertEqual(self.build(second, status).count("SwiftPM has crashed"), 2)
        self.assertEqual(self.program(second), "2")

    def test_an_ended_build_records_its_objects(self) -> None:
        slow = self.checkout("slow", a="1", slow="")
        for number in (signal.SIGINT, signal.SIGKILL):
            with self.start(slow) as process:
                self.assertEqual(next(iter(process.stdout or [])), "waiting\n")
                os.killpg(process.pid, number)
            self.build(self.first)
            record = slow / ".build/mirror/.build/recorded"
            self.assertTrue(record.exists(), number)
            record.unlink()
