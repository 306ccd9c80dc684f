"""Other people's stacks that were written for Traefik or nginx-proxy, with overrides that let them run in a lab."""

import json
from dataclasses import dataclass
from pathlib import Path

from harness import IMAGE, ROOT

CORPUS = ROOT.parent / "shared/compose-corpus"


@dataclass(frozen=True)
class ProxyStack:
    # The beginning of its file's name.
    number: str
    name: str
    # The services that run, with the port that the file names for each.
    ports: dict[str, int]
    removed: tuple[str, ...]
    proxy: str = "traefik"
    # A further key of the services that run.
    key: str = ""

    @property
    def file(self) -> Path:
        (path,) = CORPUS.glob(f"{self.number}-*")
        return path

    @property
    def override(self) -> str:
        """Replaces the programs and what they need of a cluster. The labels stay as they are."""
        lines = [f"x-http: {self.proxy}", "services:"]
        for service, port in self.ports.items():
            command = ["sh", "-c", f"echo served by {service} >/tmp/index.html; exec httpd -f -p {port} -h /tmp"]
            keys = [f"image: {IMAGE}", "init: true", f"command: {json.dumps(command)}", self.key]
            keys += [f"{key}: !reset null" for key in ("healthcheck", "networks", "ports", "volumes")]
            lines += [f"  {service}:", *(f"    {key}" for key in keys)]
        lines += [f"  {service}: !reset null" for service in self.removed]
        lines += [f"{section}: !reset null" for section in ("configs", "networks", "volumes")]
        return "\n".join(lines) + "\n"


# All their hosts get private names, so that the cluster orders no certificate.
STACKS = [
    ProxyStack(
        "010",
        "portainer",
        {"portainer": 9000},
        ("nginx-proxy", "agent"),
        proxy="nginx-proxy",
        key="environment: {VIRTUAL_HOST: portainer.test}",
    ),
    ProxyStack(
        "014",
        "prom",
        {"grafana": 3000, "unsee": 8080},
        ("dockerd-exporter", "cadvisor", "alertmanager", "node-exporter", "prometheus"),
    ),
    ProxyStack("060", "gitlab", {"gitlab": 80}, ("gitlab-runner",)),
    ProxyStack("062", "discourse", {"app": 80}, ("postgres", "redis")),
]
