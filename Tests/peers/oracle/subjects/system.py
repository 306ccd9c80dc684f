"""The daemon itself: ping, version, info, and requests that no route takes."""

from session import Session

from .common import only, status_only


def daemon(api: Session) -> None:
    api.ask("GET /_ping")
    headers = api.ask("HEAD /_ping").headers
    api.note(
        "GET /_ping: headers",
        {name: name in headers for name in ("api-version", "ostype", "docker-experimental", "cache-control", "pragma")},
    )
    api.ask("GET /version", varying=["*"], view=lambda body: body | {"Components": body["Components"][:1]})
    # Testcontainers and cAdvisor refuse a daemon below version 1.
    api.ask("GET /version", case="at least 1.0", view=lambda body: not body["Version"].startswith("0."))
    api.ask("GET /info", varying=["*"])
    api.ask(
        "GET /info",
        case="values",
        view=only(
            "Containers",
            "Images",
            "OSType",
            "Architecture",
            "NCPU",
            "MemTotal",
            "KernelVersion",
            "Name",
            "LoggingDriver",
            "CgroupVersion",
            "DefaultRuntime",
            "IndexServerAddress",
            "Swarm",
        ),
    )
    api.ask("GET /plugins")
    api.ask("GET /v1.24/containers/json")
    api.ask("GET /v1.11/version", view=status_only)
    api.ask("GET /v1.99/version", view=status_only)
    api.ask("GET /nothing")
    api.ask("PUT /containers/json")
    api.ask("GET /events?since=never&until=1")
    api.record("GET /events", api.send("GET /events?until=2001-02-31T00:00:00Z"), "31 February")
    api.ask("GET /events?since=2&until=1")
    api.ask("GET /events?until=1&filters=nonsense")
    api.ask("POST /auth", b"{", "broken JSON")
    api.ask("POST /build/prune")
