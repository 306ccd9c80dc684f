#!/usr/bin/python3
"""export.py PROGRAMS KUBERNETES: Kubernetes' API server must accept the export of every stack in the corpus.

Deploys each file of ../shared/compose-corpus that `stack config` accepts to a drained node, so that no task starts and
no image is pulled. KUBERNETES is the folder with kube-apiserver and kubectl. Run it by Tests/harness/inside.sh.
"""
import os
import re
import secrets
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

import yaml

CORPUS = Path("../shared/compose-corpus")
COMMAND_TIMEOUT_SECONDS = 120
START_TIMEOUT_SECONDS = 300
# Only the server knows that the selector must match.
INVALID = """{apiVersion: apps/v1, kind: Deployment, metadata: {name: a},
  spec: {selector: {matchLabels: {a: b}}, template: {spec: {containers: [{name: a, image: a}]}}}}"""


class Refused(Exception):
    pass


def run(*command, text="", variables=None):
    result = subprocess.run(command, input=text, capture_output=True, text=True, check=False,
                            timeout=COMMAND_TIMEOUT_SECONDS, env=(variables or {}) | dict(os.environ))
    if result.returncode != 0:
        raise Refused(result.stderr.strip())
    return result.stdout


def start_kubernetes(programs, work, cleanup):
    """Returns the kubectl command for a new API server on loopback."""
    def start(name, *arguments):
        log = cleanup.enter_context((work / f"{Path(name).name}.log").open("w"))
        process = cleanup.enter_context(subprocess.Popen([name, *arguments], stdout=log, stderr=log))
        cleanup.callback(process.kill)
        return process

    token = secrets.token_hex(16)
    (work / "tokens").write_text(f"{token},test,test,system:masters\n")
    run("openssl", "genrsa", "-out", work / "key", "2048")
    start("etcd", f"--data-dir={work}/etcd", "--listen-client-urls=http://127.0.0.1:2379",
          "--advertise-client-urls=http://127.0.0.1:2379")
    server = start(
        programs / "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1",
        "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/16",
        f"--cert-dir={work}", f"--token-auth-file={work}/tokens", "--allow-privileged", "--service-account-issuer=test",
        f"--service-account-key-file={work}/key", f"--service-account-signing-key-file={work}/key")
    kubectl = [programs / "kubectl", "--kubeconfig=/dev/null", f"--cache-dir={work}/cache", f"--token={token}",
               "--server=https://127.0.0.1:6443", f"--certificate-authority={work}/apiserver.crt"]
    end = time.monotonic() + START_TIMEOUT_SECONDS
    while server.poll() is None and time.monotonic() < end:
        try:
            run(*kubectl, "get", "namespace", "default")
            return kubectl
        except Refused:
            time.sleep(1)
    sys.exit("kube-apiserver did not start:\n" + (work / "kube-apiserver.log").read_text()[-2000:])


def uses(stack, kind):
    return [use for service in stack["services"].values() for use in service.get(kind) or []]


def self_contained(stack):
    """Replaces what the corpus lacks: build contexts, files and external objects. Drops what waits for a task."""
    stack.pop("name", None)
    for service in stack["services"].values():
        for key in ["build", "env_file", "pull_policy", "x-pre-deploy"]:
            service.pop(key, None)
        service.setdefault("image", "built:1")
        if "depends_on" in service:
            service["depends_on"] = list(service["depends_on"])
    # A file that is meant for `extends` declares none of the objects that it uses.
    for kind in ["secrets", "configs"]:
        names = [use["source"] if isinstance(use, dict) else use for use in uses(stack, kind)]
        payloads = {name: {} for name in names} | (stack.get(kind) or {})
        stack[kind] = {name: given if "content" in given else {"content": "x\n"} for name, given in payloads.items()}
    sources = [use.get("source", "") if isinstance(use, dict) else use.split(":")[0] for use in uses(stack, "volumes")]
    stack["volumes"] = {name: {} for name in sources if name[:1].isalnum()} | (stack.get("volumes") or {})
    networks = stack["networks"] = {name: {} for name in uses(stack, "networks")} | (stack.get("networks") or {})
    for name, network in networks.items():
        if external := (network or {}).get("external"):
            outer = external.get("name") if isinstance(external, dict) else network.get("name", name)
            if outer not in ["host", "bridge", "none"]:
                networks[name] = {}
    return stack


def judge(file, swarmctl, apply, work):
    """Returns the file's verdict: a line that begins with ok, not ok or skipped."""
    required = dict.fromkeys(re.findall(r"\$\{(\w+):?\?", file.read_text()), "x1")
    try:
        stack = yaml.safe_load(run(*swarmctl, "stack", "config", "-c", file, variables=required))
    except Refused:
        return f"skipped {file.name}: `stack config` refuses it"
    name = "s" + file.name.split("-")[0]
    (work / "stack.yml").write_text(yaml.safe_dump(self_contained(stack)))
    try:
        run(*swarmctl, "stack", "deploy", "-c", work / "stack.yml", "--resolve-image", "never", "--detach", name)
        try:
            count = len(run(*swarmctl, "stack", "services", "-q", name).split())
            accepted = run(*apply, text=run(*swarmctl, "stack", "export", "--format", "kubernetes", name))
        finally:
            run(*swarmctl, "stack", "rm", name)
    except Refused as refusal:
        return f"not ok {file.name}: {refusal}"
    workloads = len(re.findall(r"^\w+\.(apps|batch)/", accepted, re.M))
    if workloads != count:
        return f"not ok {file.name}: {workloads} workloads for {count} services"
    return f"ok {file.name}"


def main():
    programs, kubernetes = (Path(argument).resolve() for argument in sys.argv[1:])
    if not CORPUS.is_dir():
        print(f"skipped: the corpus is not in {CORPUS.resolve()}")
        return 0
    if not (kubernetes / "kube-apiserver").exists():
        print(f"skipped: there is no kube-apiserver in {kubernetes}: make kubernetes-deps, with micromamba")
        return 0
    with ExitStack() as cleanup:
        work = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        kubectl = start_kubernetes(kubernetes, work, cleanup)
        apply = [*kubectl, "apply", "--dry-run=server", "--validate=strict", "-f", "-"]
        try:
            run(*apply, text=INVALID)
            sys.exit("the API server accepts an invalid Deployment, so it judges nothing")
        except Refused as refusal:
            if "does not match template" not in str(refusal):
                raise
        lab = f"/run/swarm-kubernetes-{secrets.token_hex(4)}"
        run(programs / "swarmctl", "lab", "up", "--managers", "1", "--dir", lab)
        cleanup.callback(run, programs / "swarmctl", "lab", "down", "--dir", lab)
        swarmctl = [programs / "swarmctl", "-H", f"unix://{lab}/n1/swarm.sock"]
        run(*swarmctl, "node", "update", "--availability", "drain", "n1")
        verdicts = []
        for file in sorted(CORPUS.glob("*.yml")):
            verdicts.append(judge(file, swarmctl, apply, work))
            print(verdicts[-1], flush=True)
    passed, failed = (sum(verdict.startswith(word) for verdict in verdicts) for word in ["ok", "not ok"])
    print(f"kubernetes: {passed} passed, {failed} failed, {len(verdicts) - passed - failed} skipped")
    return 1 if failed or not passed else 0


if __name__ == "__main__":
    sys.exit(main())
