"""Images, without a registry."""

import io
import json
import tarfile
from typing import Any

from session import Session, filtered

from .common import IMAGE, MISSING_IMAGE, REGISTRY, archive, container, json_lines, only, status_only

VARYING = ["*Size", "Created", "DockerVersion"]
GZIP = b"\x1f\x8b"
MADE = f"{REGISTRY}/made"


def tags(body: Any) -> list[str]:
    return [tag for image in body for tag in image["RepoTags"] or ["<none>:<none>"]]


def saved_tags(body: bytes) -> Any:
    with tarfile.open(fileobj=io.BytesIO(body)) as tar:
        return [
            {
                "RepoTags": image["RepoTags"],
                "compressed": [tar.extractfile(layer).read(2) == GZIP for layer in image["Layers"]],
            }
            for image in json.loads(tar.extractfile("manifest.json").read())
        ]


def import_image(api: Session) -> None:
    api.ask("GET /images/json", case="none")
    api.ask(f"POST /images/create?fromSrc=-&repo={IMAGE}", api.archive, view=json_lines)
    api.name(api.must(f"GET /images/{IMAGE}/json")["Id"], "box")
    api.ask(f"GET /images/{IMAGE}/json", varying=VARYING)
    api.ask("GET /images/json", varying=VARYING)
    api.ask(f"GET /images/{IMAGE}/history", varying=VARYING)


def lifecycle(api: Session) -> None:
    for request in (
        "GET /images/{}/json",
        "GET /images/{}/history",
        "POST /images/{}/tag?repo=other",
        "DELETE /images/{}",
    ):
        api.ask(request.format(MISSING_IMAGE), says="No such image")
    api.ask("GET /images/UPPER/json")
    for query in ("repo=other&tag=2", "repo=other", "repo=UPPER", "repo=other&tag=a%20b", "repo=sha256&tag=x"):
        api.ask(f"POST /images/{IMAGE}/tag?{query}")
    api.send("DELETE /images/sha256:x")
    box = api.must(f"GET /images/{IMAGE}/json")["Id"]
    for reference in ("other", "docker.io/library/other:2", box, box[7:19]):
        api.ask(
            f"GET /images/{reference}/json", view=lambda body: {"Id": body["Id"], "RepoTags": sorted(body["RepoTags"])}
        )
    commit(api)
    api.select(
        "/images/json",
        tags,
        "reference=other",
        "reference=other:2",
        "reference=oth*",
        "reference=*:2",
        f"reference={REGISTRY}/*",
        "label=a",
        "label=a=2",
        "dangling=true",
        "dangling=false",
        "dangling=perhaps",
        f"since={IMAGE}",
        f"before={MADE}:1",
        f"before={MISSING_IMAGE}",
        "unknown=1",
    )
    saved = api.ask("GET /images/other:2/get", view=saved_tags).body
    api.ask(f"GET /images/get?names={MADE}:1", view=saved_tags)
    api.ask(f"GET /images/{MISSING_IMAGE}/get", view=status_only)
    api.ask(f"DELETE /images/{box}", case="several names")
    api.ask("DELETE /images/other:2")
    api.ask("POST /images/load?quiet=1", saved, view=json_lines)
    api.ask("POST /images/load?quiet=1", archive({"file": b"x"}), "no image", view=status_only)
    api.ask("DELETE /images/other:2", case="loaded")
    api.ask("DELETE /images/other")
    api.must("POST /containers/create?name=user", container({"Image": f"{MADE}:1"}))
    api.ask(f"DELETE /images/{MADE}:1", case="in use")
    api.must("DELETE /containers/user?v=1")
    api.ask(f"DELETE /images/{MADE}:1", view=lambda body: body[:2])
    for case, filters in {"unknown filter": {"unknown": ["1"]}, "dangling": {}}.items():
        api.record("POST /images/prune", api.send(filtered("POST /images/prune", filters)), case)
    api.ask("GET /images/json", case="after removal", view=tags)


def commit(api: Session) -> None:
    api.must("POST /containers/create?name=source", container({"Env": ["A=1"], "Labels": {"a": "1"}}))
    api.must("PUT /containers/source/archive?path=/tmp", archive({"file": b"x"}))
    query = f"container=source&repo={MADE}&tag=1&author=ann&comment=first&changes=EXPOSE%2080&changes=WORKDIR%20/www"
    api.name(api.record("POST /commit", api.send(f"POST /commit?{query}", {})).body["Id"], "made")
    api.ask(f"GET /images/{MADE}:1/json", view=only("Author", "Comment", "Config", "RepoTags"))
    api.ask("POST /commit?container=missing", {})
    api.ask("POST /commit?container=source&changes=RUN%20true", {})
    api.must("DELETE /containers/source")
