"""The requests, by subject. Each function runs once against each daemon, and must not depend on which one it is."""

from . import (
    builds,
    container_settings,
    containers,
    images,
    networks,
    nodes,
    payloads,
    service_specs,
    services,
    swarm,
    system,
    tasks,
    volumes,
)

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
    swarm.initialize,
    swarm.settings,
    nodes.lifecycle,
    payloads.lifecycle,
    networks.overlay,
    service_specs.accepted,
    service_specs.bad,
    services.lifecycle,
    tasks.lifecycle,
    swarm.leave,
)
