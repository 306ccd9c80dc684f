"""Starts both daemons, each in its own namespaces, and takes each through all subjects."""

import contextlib
import json
import os
import shutil
import subprocess
import tempfile
import traceback
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from daemons import Daemon, Missing, remove_cgroups, start_docker, start_swarm
from session import VERSION, Session, Transcript
from subjects import Subject
from subjects.common import LIVE_REGISTRY

IMAGE_SCRIPT = Path(__file__).resolve().parents[3] / "deploy/examples/web/image.sh"


def record(daemon: Daemon, archive: bytes, subjects: Sequence[Subject]) -> Transcript:
    session = Session(daemon.environment["DOCKER_HOST"].removeprefix("unix://"), archive)
    for subject in subjects:
        try:
            subject(session)
        except Exception as error:
            places = [frame for frame in traceback.extract_tb(error.__traceback__) if "/subjects/" in frame.filename]
            session.transcript.errors.append(f"{Path(places[-1].filename).name}:{places[-1].lineno}: {error!r}")
    return session.transcript


def require_version(docker: Daemon) -> None:
    """Later daemons answer differently even at the same version of the API."""
    found = docker.must("docker", "version", "--format", "{{.Server.APIVersion}}").strip()
    if found != VERSION:
        raise Missing(
            f"dockerd has API {found}, and the differences are listed for {VERSION}: use Debian 12's docker.io"
        )


def registry(folder: str, side: str) -> list[str]:
    """The command of a registry that runs in one daemon's network namespace."""
    storage = {"filesystem": {"rootdirectory": f"{folder}/{side}-registry"}}
    settings = Path(folder, f"{side}-registry.yml")
    settings.write_text(json.dumps({"version": "0.1", "storage": storage, "http": {"addr": LIVE_REGISTRY}}))
    return ["docker-registry", "serve", str(settings)]


def record_both(programs: str, subjects: Sequence[Subject]) -> tuple[Transcript, Transcript]:
    """Returns the transcripts of Docker's daemon and of swarmd."""
    if os.geteuid() != 0:
        raise Missing("the daemons need root")
    for program in ("dockerd", "docker", "docker-registry"):
        if not shutil.which(program):
            raise Missing(f"{program} is not installed: apt install docker.io docker-registry")
    # Without it, Docker's agent pulls the image of each task.
    os.environ["DOCKER_SERVICE_PREFER_OFFLINE_IMAGE"] = "1"
    with contextlib.ExitStack() as cleanup:
        folder = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="oracle-", ignore_cleanup_errors=True))
        cleanup.callback(remove_cgroups)
        subprocess.run([IMAGE_SCRIPT, folder], check=True)
        archive = Path(folder, "web.tar").read_bytes()
        docker = start_docker(folder, beside=registry(folder, "docker"))
        cleanup.callback(docker.end)
        swarmd = start_swarm(programs, folder, name="oracle", beside=registry(folder, "swarmd"))
        swarmd.name = "swarmd"
        cleanup.callback(swarmd.end)
        docker.wait()
        swarmd.wait()
        require_version(docker)
        threads = ThreadPoolExecutor()
        expected, actual = (threads.submit(record, daemon, archive, subjects) for daemon in (docker, swarmd))
        return expected.result(), actual.result()
