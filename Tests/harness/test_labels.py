"""The reference's table of labels follows the model's."""

import re
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ROW = re.compile(r"case \.(\w+):\s+Row\(\[\.(\w+).*?\], \.(\w+), \.(\w+)(?:, extent: \.(\w+))?")
NAMES = {"": "`{0}`", "keys": "`{0}.KEY`", "nameAndKeys": "`{0}`, `{0}.KEY`"}


class Labels(unittest.TestCase):
    def test_the_reference_has_the_labels_that_people_set(self) -> None:
        source = (ROOT / "Sources/Cluster/ClusterModel/OwnLabel.swift").read_text()
        names, rows = dict(re.findall(r'case (\w+) = "(.+)"', source)), ROW.findall(source)
        self.assertCountEqual([row[0] for row in rows], names)
        expected = [
            f"{NAMES[extent].format(names[case])} | {holder} | {value} | {setter}"
            for case, holder, value, setter, extent in rows
            if setter == "deployer" or holder == "node"
        ]
        page = (ROOT / "docs/reference/labels.md").read_text()
        self.assertCountEqual(re.findall(r"^\| (`swarm.*) \|[^|]+\|$", page, re.MULTILINE), expected)
