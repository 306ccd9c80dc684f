"""Keeps `make test-all` complete."""

import re
import unittest
from pathlib import Path
from unittest import mock

from pieces import PROGRAMS, all_pieces

ROOT = Path(__file__).resolve().parents[3]
# The last four run parts of the pieces `tests/*`.
WITHOUT_OWN_TESTS = {"test-deps", "test-all", "test-one", "test-core", "test-cgroup2", "test-cluster"}
# The pieces `tests/lab-*` run all of these, also the slow ones.
NAMED_SCENARIOS = re.compile(rf"Tests/scenarios/run.py {PROGRAMS}( --all)?( \w+)+$")


class PiecesTests(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        # Planning the labs of the matrix takes seconds.
        with mock.patch("subprocess.run", return_value=mock.Mock(stdout="1")):
            cls.makefile, cls.pieces = (ROOT / "Makefile").read_text(), all_pieces(ROOT)

    def left_out(self, makefile: str) -> list[str]:
        """The targets with a command that no piece has. A piece may add arguments."""
        rules = re.findall(r"^([\w -]+):.*\n((?:\t.*\n)+)", makefile, re.MULTILINE)
        return [
            target
            for targets, recipe in rules
            for target in targets.split()
            if re.fullmatch(r"test|test-.+|simulate-mutants", target) and target not in WITHOUT_OWN_TESTS
            for line in recipe.replace("$(RELEASE)", PROGRAMS).replace("$*", target.removeprefix("test-")).splitlines()
            if not NAMED_SCENARIOS.search(line)
            for words in [{word for word in line.lstrip("\t@").split() if "$(" not in word}]
            if not any(words and words <= set(piece.command.split()) for piece in self.pieces)
        ]

    def test_each_target_with_tests_is_a_piece(self) -> None:
        self.assertEqual(self.left_out(self.makefile), [], "add their commands to pieces.py")

    def test_a_new_target_is_noticed(self) -> None:
        for command in ("Tests/new.py", "Tests/scenarios/shop/shop.sh $(RELEASE) Tests/new.py", "$(NEW)"):
            rule = f"test-new: build\n\t@Tests/machines/power/power.sh\n\t@{command}\n"
            self.assertEqual(self.left_out(rule), ["test-new"])

    def test_a_new_target_of_a_pattern_rule_is_noticed(self) -> None:
        rule = "test-power test-new: test-%:\n\t@Tests/machines/$*/$*.sh\n"
        self.assertEqual(self.left_out(rule), ["test-new"])

    def test_no_piece_repeats_a_scenario(self) -> None:
        self.assertEqual([piece.name for piece in self.pieces if NAMED_SCENARIOS.search(piece.command)], [])

    def test_pieces_name_what_exists(self) -> None:
        for piece in self.pieces:
            for path in re.findall(r"(?:Tests|deploy)/\S+", piece.command):
                self.assertTrue((ROOT / path).exists(), path)
            for target in piece.dependencies:
                self.assertIn(target, re.findall(r"^([\w-]+):", self.makefile, re.MULTILINE))
