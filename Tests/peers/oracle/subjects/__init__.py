"""The requests, by subject. Each function runs once against each daemon, and must not depend on which one it is."""

import sys
from collections.abc import Callable, Sequence

from session import Session

from . import (
    builds,
    container_settings,
    containers,
    images,
    inside,
    networks,
    nodes,
    payloads,
    returned_specs,
    service_specs,
    services,
    swarm,
    system,
    tasks,
    volumes,
    wire,
)

Subject = Callable[[Session], None]

# The order matters: the image comes first, and the cluster's objects exist between `initialize` and `leave`.
SUBJECTS = (
    images.import_image,
    system.daemon,
    swarm.outside,
    volumes.lifecycle,
    networks.local,
    container_settings.accepted,
    container_settings.bad,
    containers.lifecycle,
    images.lifecycle,
    builds.classic,
    builds.load,
    inside.containers,
    inside.marker,
    wire.logs,
    wire.builds,
    wire.transfers,
    swarm.initialize,
    swarm.settings,
    nodes.lifecycle,
    payloads.lifecycle,
    networks.overlay,
    service_specs.accepted,
    service_specs.bad,
    returned_specs.forms,
    returned_specs.predecessors,
    services.lifecycle,
    tasks.lifecycle,
    inside.tasks,
    wire.service_logs,
    swarm.leave,
)


def selected(names: Sequence[str]) -> list[Subject]:
    """The functions of these files, and those that provide the image and the cluster."""
    files = {subject: subject.__module__.rpartition(".")[2] for subject in SUBJECTS}
    if unknown := set(names) - set(files.values()):
        sys.exit(f"{min(unknown)} is not a subject: choose among {', '.join(sorted(set(files.values())))}")
    return [each for each in SUBJECTS if files[each] in names or each in (images.import_image, swarm.initialize)]
