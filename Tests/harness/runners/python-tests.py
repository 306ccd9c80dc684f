#!/usr/bin/python3
"""python-tests.py FOLDER [XUNIT_FILE]: runs the folder's test_*.py, which test the project's scripts."""

import sys
import unittest
from pathlib import Path

result = unittest.TextTestRunner().run(unittest.defaultTestLoader.discover(sys.argv[1], "test_*.py"))
for test, reason in result.skipped:
    print(f"skipped: {test}: {reason}")
if len(sys.argv) > 2:
    marks = ["<failure/>"] * len(result.failures + result.errors) + ["<skipped/>"] * len(result.skipped)
    marks += [""] * (result.testsRun - len(marks))
    cases = "".join(f"<testcase>{mark}</testcase>\n" for mark in marks)
    Path(sys.argv[2]).write_text(f"<testsuite>\n{cases}</testsuite>\n")
sys.exit(not result.wasSuccessful() or not result.testsRun)
