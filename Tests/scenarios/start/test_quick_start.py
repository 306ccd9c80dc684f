"""The quick start, typed in from its page. Pebble stands in for Let's Encrypt, and a mock for the S3 provider."""

import os
import shutil
import unittest

from acme import ACMECase

from harness import IMAGE, slow
from harness.guides import follow, read_page
from harness.storages import Storages

APPLICATION = f"""
FROM {IMAGE}
RUN echo Uptime >/www/index.html
STOPSIGNAL KILL
CMD ["sh", "-c", "echo monitors >/app/data/kuma.db; exec httpd -f -p 3001 -h /www"]
"""


@slow
@unittest.skipUnless(shutil.which("restic"), "there is no restic command: make test-deps")
class QuickStart(ACMECase):
    managers, workers, budget_seconds, names = 1, 0, 90, ("status", "swarm")

    def stand_in_for_the_internet(self) -> None:
        self.start_authority()
        self.write("image/Dockerfile", APPLICATION)
        self.swarmctl("build", "--push", "-t", "kuma:1", "image")

    def test_page(self) -> None:
        storages = self.enterClassContext(Storages(self.host_address, self.folder).running())
        proxies = " ".join(f"{name}={value}" for name, value in storages.variables.items())
        self.write("bin/restic", f'#!/bin/sh\nexec env {proxies} {shutil.which("restic")} "$@"\n').chmod(0o755)
        self.on("n1", "mount", "--bind", self.folder / "bin", "/usr/local/sbin")
        self.swarmctl("leave", "--force")
        replacements = [
            ("louislam/uptime-kuma:1", "kuma:1"),
            ("s3:s3.example.com/my-bucket", f"s3:s3.test/bucket/kit --cacert {storages.certificate}"),
            ("example.com", "lab.test"),
            ("$ curl", f"$ curl --noproxy '*' --cacert root.pem --connect-to ::{self.bed.address('n1')}:"),
        ]
        init, *steps = read_page("docs/start/quick-start.md", replacements)
        variables = os.environ | {"PATH": f"{self.programs}:{os.environ['PATH']}", "SWARM_HOST": self.bed.socket()}
        follow([init, self.stand_in_for_the_internet, *steps], self.folder, variables)
        self.await_served("swarm.lab.test")
        self.assertTrue(storages.sizes("kit/snapshots/"))
