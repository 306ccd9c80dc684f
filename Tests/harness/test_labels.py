"""The reference's labels follow the model's table."""

import re
import tomllib
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ROW = re.compile(r"case \.(\w+):\s+Row\(\[\.(\w+).*?\], \.\w+, \.(\w+)(?:, extent: \.(\w+))?")
PATTERNS = {"": "{0}", "keys": r"{0}\..+", "nameAndKeys": r"{0}(\..+)?"}


class Labels(unittest.TestCase):
    def test_the_reference_has_the_labels_that_people_set(self) -> None:
        source = (ROOT / "Sources/Cluster/ClusterModel/OwnLabel.swift").read_text()
        names, rows = dict(re.findall(r'case (\w+) = "(.+)"', source)), ROW.findall(source)
        self.assertCountEqual([row[0] for row in rows], names)
        holders = {
            PATTERNS[extent].format(re.escape(names[case])): holder
            for case, holder, setter, extent in rows
            if setter == "deployer" or holder == "node"
        }
        table = tomllib.loads((ROOT / "deploy/manual/keys.toml").read_text())
        of_keys = {row["label"] for place in table["keys"].values() for row in place.values() if "label" in row}
        listed = of_keys | table["labels"].keys()
        missing = [pattern for pattern in holders if not any(re.fullmatch(pattern, label) for label in listed)]
        invented = [label for label in listed if not any(re.fullmatch(pattern, label) for pattern in holders)]
        self.assertEqual((missing, invented), ([], []))
        for label, row in table["labels"].items():
            self.assertEqual(row["on"], holders.get(re.escape(label)), label)
