"""Secrets and configs, which have the same routes."""

import base64

from session import Session

from .common import CONTAINER, only, service, setting, spec_names

DATA = base64.b64encode(b"content").decode()


def lifecycle(api: Session) -> None:
    for kind, word in (("secrets", "Secret"), ("configs", "Config")):
        first = api.create(f"POST /{kind}/create", {"Name": "key", "Data": DATA, "Labels": {"a": "1"}}, "key")
        api.create(f"POST /{kind}/create", {"Name": "key2", "Data": DATA}, "key2")
        reads(api, kind, first)
        creations(api, kind)
        updates(api, kind, first)
        file = {"Name": "key", "UID": "0", "GID": "0", "Mode": 0o400}
        reference = {f"{word}ID": first, f"{word}Name": "key", "File": file}
        for case, references in {
            "file": [reference],
            "absolute path": [reference | {"File": file | {"Name": "/etc/key", "UID": "7", "GID": "8"}}],
            "no file": [{f"{word}ID": first, f"{word}Name": "key"}],
            "no id": [{f"{word}Name": "key", "File": file}],
            "wrong name": [reference | {f"{word}Name": "key2"}],
            "missing": [reference | {f"{word}ID": "0" * 25}],
            "one target twice": [reference, reference],
        }.items():
            spec = service("user", {f"{CONTAINER}.{word}s": references})
            api.attempt("services", spec, f"{kind}, {case}", only(f"Spec.{CONTAINER}.{word}s"))
        api.must("POST /services/create", service("user", {f"{CONTAINER}.{word}s": [reference]}))
        api.ask(f"DELETE /{kind}/key", case="in use")
        api.must("DELETE /services/user")
        api.ask(f"DELETE /{kind}/key")
        api.ask(f"DELETE /{kind}/key", case="again")
        api.ask(f"GET /{kind}/key", case="removed", says="not found")
        api.must(f"DELETE /{kind}/key2")
        api.ask(f"GET /{kind}", case="none")


def reads(api: Session, kind: str, first: str) -> None:
    for reference in ("key", "key2", "KEY", first, first[:12]):
        api.ask(f"GET /{kind}/{reference}")
    api.ask(f"GET /{kind}", view=lambda body: sorted(body, key=lambda item: item["Spec"]["Name"]))
    api.select(
        f"/{kind}",
        spec_names,
        "name=key",
        "name=key2",
        "name=ey",
        "name=KEY",
        "names=key",
        "label=a",
        "label=a=1",
        "label=a=2",
        "label=a label=b",
        f"id={first[:12]}",
        "name=key2 label=a",
        "unknown=1",
    )


def creations(api: Session, kind: str) -> None:
    for case, changes in {
        "name in use": {"Name": "key"},
        "name in use, in capitals": {"Name": "KEY"},
        "no name": {"Name": None},
        "name with a space": {"Name": "a b"},
        "name with dots": {"Name": "a.b_c-d"},
        "name of 64 characters": {"Name": "n" * 64},
        "name of 65 characters": {"Name": "n" * 65},
        "no data": {"Data": None},
        "invalid base64": {"Data": "!"},
        "data of 1001 KiB": {"Data": base64.b64encode(bytes(1001 * 1024)).decode()},
        "template": {"Templating": {"Name": "golang"}},
        "unknown template language": {"Templating": {"Name": "other"}},
    }.items():
        api.attempt(kind, setting(changes)({"Name": "new", "Data": DATA}), case, only("Spec.Name", "Spec.Templating"))


def updates(api: Session, kind: str, first: str) -> None:
    for case, changes in {
        "labels": {"Labels": {"b": "2"}},
        "no labels": {"Labels": None},
        "same data": {"Data": DATA},
        "no data": {"Data": None},
        "other data": {"Data": "eA=="},
        "other name": {"Name": "renamed"},
    }.items():
        api.update(f"/{kind}/{first}", setting(changes), case)
        api.ask(f"GET /{kind}/{first}", case=case, view=only("Spec"))
    api.ask(f"POST /{kind}/key/update?version=1", {"Name": "key"}, says="out of sequence")
    api.ask(f"POST /{kind}/key/update", {"Name": "key"}, "no version")
    api.ask(f"POST /{kind}/missing/update?version=1", {"Name": "missing"})
