"""Files that SOPS has encrypted, for the key of a stack."""

import re
import subprocess
from pathlib import Path

DATA = Path(__file__).resolve().parents[1] / "Unit/CLI/SOPSTests/testdata"
ARMOR = re.compile(r"-----BEGIN AGE ENCRYPTED FILE-----.*?-----END AGE ENCRYPTED FILE-----", re.DOTALL)


def encrypted(name: str, recipient: str | None = None) -> str:
    """A file of the unit tests. With `recipient`, its data key is wrapped for that key instead of test.key."""
    text = (DATA / "encrypted" / name).read_text()
    if recipient is None:
        return text
    old = ARMOR.findall(text)[1]
    # The line break and indentation of the file's format.
    gap = re.match(r"-----BEGIN AGE ENCRYPTED FILE-----(\\n|\n *)", old)[1]
    key = subprocess.check_output(["age", "-d", "-i", DATA / "test.key"], input=old.replace(gap, "\n").encode())
    new = subprocess.check_output(["age", "-a", "-r", recipient], input=key).decode().strip().replace("\n", gap)
    own = subprocess.check_output(["age-keygen", "-y", DATA / "test.key"], text=True).strip()
    return text.replace(old, new).replace(own, recipient)
