"""The fixtures are complete, and small enough for every clone."""

import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from harness import fixtures, releases

LIMIT_BYTES = 10_000_000


class Fixtures(unittest.TestCase):
    def test_each_release_with_formats_of_its_own_has_one(self) -> None:
        needed = {release.version for release in releases.LISTED if not release.is_optional}
        self.assertEqual(needed - set(fixtures.versions()), set(), "make them with Tests/fixtures/make.py")

    def test_all_together_stay_below_the_limit(self) -> None:
        self.assertLess(sum(path.stat().st_size for path in fixtures.FIXTURES.glob("*/*")), LIMIT_BYTES)
