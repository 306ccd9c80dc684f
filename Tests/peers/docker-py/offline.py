"""A plugin of pytest for docker-py's integration suite: it provides the images, and applies the file `exceptions`."""

import os
from fnmatch import fnmatchcase
from pathlib import Path

import docker
import pytest

IMAGES = ("alpine:3.10", "alpine:latest", "busybox:latest")
# Lines of a kind, a pattern of tests, and a reason.
EXCEPTIONS = [
    line.split(maxsplit=2)
    for line in Path(__file__).with_name("exceptions").read_text().splitlines()
    if line and not line.startswith("#")
]


def pytest_collection_modifyitems(config, items):
    left_out = []
    for kind, pattern, reason in EXCEPTIONS:
        matching = [item for item in items if fnmatchcase(item.nodeid, f"*[:/]{pattern}")]
        if not matching:
            raise pytest.UsageError(f"exceptions: no test is called {pattern}")
        if kind == "outside":
            left_out += matching
            continue
        for item in matching:
            item.add_marker(pytest.mark.xfail(reason=reason, strict=True), append=False)
    config.hook.pytest_deselected(items=left_out)
    items[:] = [item for item in items if item not in left_out]


def pytest_runtest_protocol():
    """Imports busybox under the names that the suite would pull, before each test, because tests remove images."""
    with docker.APIClient(os.environ["DOCKER_HOST"]) as client:
        present = {name for image in client.images() for name in image["RepoTags"] or []}
        for name in IMAGES:
            if name not in present:
                repository, tag = name.split(":")
                changes = ['CMD ["/bin/sh"]', "ENV PATH=/bin"]
                client.import_image(os.environ["BUSYBOX_ARCHIVE"], repository, tag, changes=changes)
