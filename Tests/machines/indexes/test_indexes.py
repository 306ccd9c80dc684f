"""indexes.py finds the packages in each kind of file."""

import unittest

from indexes import LISTS, ROOT, mentions

INDEXES = {"bookworm": {"both": "2.0", "old": "1"}, "trixie": {"both": "3.0", "new": "1"}}


def faults(path: str, text: str) -> list[str]:
    found = (mention.fault(INDEXES) for mention in mentions(path, text))
    return [fault.removeprefix(f"{path}: there is no ") for fault in found if fault]


class Mentions(unittest.TestCase):
    def test_a_package_that_one_debian_lacks_is_found(self) -> None:
        for path, text in (
            ("Makefile", "TEST_DEPS += both old\n"),
            ("Makefile", 'DEPS := both\n\t@deploy/build/install.sh "for tests" $(DEPS) old && echo done'),
            ("a.md", "Run `apt install\nboth old` on every manager."),
            ("a.md", "    apt install ./swarmd.deb old  # on every node\n    reboot"),
            ("a.swift", '"Install it: apt install "\n    + "old. Where that fails"'),
            ("a.swift", '"this node has no ps(1): install the package old"'),
            ("a.sh", "apt-get -qq install -y both \\\n    old >log"),
            ("a.sh", "Depends: ${needed//$'\\n'/, }, both (>= 2.0), old | new\nSuggests: old"),
            ("Dockerfile", "FROM debian:12\nRUN apt install old\nFROM debian:13\nRUN apt install new old"),
        ):
            self.assertEqual(faults(path, text), ["old in trixie"], text)

    def test_versions_and_optional_packages_count(self) -> None:
        self.assertEqual(faults("a.sh", "Recommends: both (>= 2.6)"), ["both 2.6 in bookworm"])
        optional = "DEPS := both\n\t$(call if_available,old) $(call if_available,none)"
        self.assertEqual(faults("Makefile", optional), ["none in bookworm and trixie"])

    def test_each_list_is_still_there(self) -> None:
        for path, _, _ in LISTS:
            self.assertTrue(list(mentions(path, (ROOT / path).read_text())))
            self.assertRaises(LookupError, list, mentions(path, ""))
