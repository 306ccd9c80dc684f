"""Images reach the nodes from registries, archives and builds, and the cluster is a registry for other programs."""

import base64
import json
import shutil
from typing import Any

from harness import IMAGE, Result
from harness.apps import AppCase, pinned_to
from harness.distribution import INDEX_TYPE, Distribution, RegistryServer
from harness.forge import MANIFEST_TYPE, digest

USER, PASSWORD = "ann", "open-sesame"
LIST_TYPE = "application/vnd.docker.distribution.manifest.list.v2+json"
ACCEPT = f"application/vnd.docker.distribution.manifest.v2+json, {LIST_TYPE}, {MANIFEST_TYPE}, {INDEX_TYPE}"


def manifest_of(registry: RegistryServer, repository: str, tag: str = "1") -> Any:
    return registry.call("GET", f"/v2/{repository}/manifests/{tag}", Accept=ACCEPT)


class ImageDistribution(AppCase):
    workers, budget_seconds = 2, 180

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.public = Distribution(cls)
        cls.private = RegistryServer(cls, 5001, (USER, PASSWORD))
        cls.base = f"{cls.public.host}/base:1"

    def create(self, name: str, image: str, *options: str, **variables: str) -> Result:
        """Unlike `create_service`, it resolves the image."""
        return self.swarmctl("service", "create", "--name", name, *options, image, "sleep", "1000", **variables)

    def image_of(self, service: str) -> str:
        return self.bed.get(f"/services/{service}")["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"]

    def body(self, path: str, node: str = "n1") -> str:
        """The API's answer as it is sent, whatever its status."""
        socket = self.bed.socket(node).removeprefix("unix://")
        return self.execute("curl", "-sS", "--unix-socket", socket, f"http://swarm{path}").stdout

    def copy(self, *words: str, **options: Any) -> Result:
        return self.on("outside", "skopeo", "--insecure-policy", "copy", *words, **options)

    def copy_without_tls(self, *words: str) -> None:
        self.copy("--src-tls-verify=false", "--dest-tls-verify=false", *words)

    def test_pushed_image_is_pulled_by_its_digest(self) -> None:
        self.create("pulled", self.base, "--mode=global")
        pushed = manifest_of(self.public, "base").headers["Docker-Content-Digest"]
        self.assertEqual(self.image_of("pulled"), f"{self.base}@{pushed}")
        self.assertEqual(self.task_nodes("pulled"), self.nodes)
        for node in "n2", "n3":
            images = self.swarmctl("image", "ls", "--format={{.Repository}} {{.Digest}}", node=node).text
            self.assertIn(f"{self.public.host}/base {pushed}", images)
        self.swarmctl("service", "rm", "pulled")

    def test_task_shows_the_registrys_error_for_a_missing_image(self) -> None:
        created = self.create("missing", f"{self.public.host}/base:nope", "--detach", "--restart-condition=none")
        self.assertIn("could not be accessed on a registry", created.stderr)
        self.await_task_error("missing", "base:nope", "manifest unknown")
        self.swarmctl("service", "rm", "missing")

    def test_account_reaches_the_nodes_but_the_api_never_returns_it(self) -> None:
        image = f"{self.private.host}/private:1"
        self.swarmctl("image", "tag", IMAGE, image)
        self.fails_with("log in", self.swarmctl, "image", "push", image)
        self.swarmctl("image", "push", "--username", USER, image, SWARM_REGISTRY_PASSWORD=PASSWORD)

        self.create("private", image, "--detach", "--restart-delay=200ms", pinned_to("n2"))
        self.await_task_error("private", "authentication required")
        update = ["service", "update", "--with-registry-auth", "--username", USER, "--force", "private"]
        self.swarmctl(*update, SWARM_REGISTRY_PASSWORD=PASSWORD)
        self.assertEqual(self.task_nodes("private"), ["n2"])

        # `docker login` stores the account in a file.
        encoded = base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()
        self.write("config.json", {"auths": {self.private.host: {"auth": encoded}}})
        self.create("second", image, "--with-registry-auth", pinned_to("n3"), DOCKER_CONFIG=str(self.folder))
        self.assertIn("@sha256:", self.image_of("second"))

        for path in "/services", "/services/private", "/tasks", "/services/second":
            answer = self.body(path)
            self.assertIn("private:1", answer, path)
            self.assertNotIn(PASSWORD, answer, path)
            self.assertNotIn(encoded, answer, path)
        self.swarmctl("service", "rm", "private", "second")

    def test_nodes_pull_with_the_clusters_account(self) -> None:
        """`swarmctl login` once, for all nodes and services."""
        host = self.private.host
        image = f"{host}/shared:1"
        wrong = self.swarmctl("login", "-u", USER, host, SWARM_REGISTRY_PASSWORD="guess", must_succeed=False)
        self.assertEqual(wrong.status, 1)
        self.assertIn(f"cannot log in to {host}", wrong.stderr)
        self.swarmctl("login", "-u", USER, host, SWARM_REGISTRY_PASSWORD=PASSWORD)
        self.addCleanup(self.swarmctl, "logout", host)
        self.swarmctl("image", "tag", IMAGE, image)
        self.swarmctl("image", "push", image)
        self.create("shared", image, pinned_to("n2"))
        self.assertIn("@sha256:", self.image_of("shared"))
        for path in "/registries", "/services/shared", "/tasks", "/swarm", "/info":
            self.assertNotIn(PASSWORD, json.dumps(self.bed.get(path)), path)
        for node in self.nodes:
            self.assertNotIn(PASSWORD, self.daemon_log(node), node)
        self.swarmctl("service", "rm", "shared")

    def test_gzip_and_zstd_layers_are_pulled(self) -> None:
        plain = f"dir:{self.folder}/plain"
        self.copy_without_tls("--dest-decompress", f"docker://{self.base}", plain)
        # One registry per format, because skopeo does not recompress layers that already exist.
        for compression, port in ("gzip", 5003), ("zstd", 5004):
            registry = RegistryServer(type(self), port)
            image = f"{registry.host}/box-{compression}:1"
            self.copy_without_tls("--format=oci", f"--dest-compress-format={compression}", plain, f"docker://{image}")
            self.assertIn(f"tar+{compression}", manifest_of(registry, f"box-{compression}").read().decode())
            self.create(compression, image, pinned_to("n2"))
            self.assertEqual(self.task_nodes(compression), ["n2"])
        self.swarmctl("service", "rm", "gzip", "zstd")

    def test_manifest_list_that_begins_with_another_platform_is_pulled(self) -> None:
        manifest = manifest_of(self.public, "base").read()
        entry = {"mediaType": self.public.manifest["mediaType"], "size": len(manifest), "digest": digest(manifest)}
        entries = [entry | {"platform": {"architecture": name, "os": "linux"}} for name in ("s390x", "amd64", "arm64")]
        index = json.dumps({"schemaVersion": 2, "mediaType": LIST_TYPE, "manifests": entries}).encode()
        self.public.call("PUT", "/v2/base/manifests/list", index, **{"Content-Type": LIST_TYPE})
        image = f"{self.public.host}/base:list"
        self.create("listed", image, pinned_to("n3"))
        self.assertEqual(self.image_of("listed"), f"{image}@{digest(index)}")
        self.assertEqual(self.task_nodes("listed"), ["n3"])
        self.swarmctl("service", "rm", "listed")

    def test_layers_are_merged_through_symlinks_and_whiteouts(self) -> None:
        """The second layer adds a file in a directory that is a symlink in the first, and removes another file."""
        base = self.layer("mkdir -p usr/lib; ln -sfn usr/lib lib; echo old >usr/lib/old")
        # An entry for the directory itself would replace the symlink.
        self.write("lib/new", "new\n")
        self.write("lib/.wh.old", "")
        self.execute("tar", "-cf", "top.tar", "lib/new", "lib/.wh.old")
        self.load_image("n2", "seen:1", [base, self.folder / "top.tar"])
        look = "ls /usr/lib; cat /lib/new; readlink /lib"
        self.assertEqual(self.swarmctl("run", "--rm", "seen:1", "sh", "-c", look, node="n2").text, "new\nnew\nusr/lib")

        def waste(image: object) -> list[str]:
            lines = self.swarmctl("image", "explore", "--json", image, node="n2").text.splitlines()
            return [line for line in lines if '"inefficientBytes"' in line or '"file"' in line]

        self.swarmctl("image", "save", "--output=saved.tar", "seen:1", node="n2")
        in_daemon = waste("seen:1")
        self.assertIn("old", "".join(in_daemon))
        self.assertEqual(waste(self.folder / "saved.tar"), in_daemon)

    def test_image_that_a_stack_builds_runs_on_all_nodes(self) -> None:
        """No registry has the image: nodes fetch it from the node that built it."""
        web = {"build": {"dockerfile_inline": f"FROM {IMAGE}\nRUN echo here > /page\n"}, "init": True}
        web |= {"command": ["sh", "-c", "cat /page; exec sleep 1000"], "deploy": {"mode": "global"}}
        self.swarmctl("stack", "deploy", "-c", self.write("compose.yml", {"services": {"web": web}}), "own")
        self.becomes(lambda: self.logs("own_web").splitlines(), ["here"] * 3)
        # A worker can also run the image by its name.
        self.assertEqual(self.swarmctl("run", "--rm", "own-web", "cat", "/page", node="n2").text, "here")
        self.swarmctl("stack", "rm", "own")

    def test_service_takes_its_image_from_the_manager_that_has_built_it(self) -> None:
        """There is no push: only the manager has the image when the service is created, and when it is updated."""

        def build(page: str) -> None:
            self.write("Dockerfile", f"FROM {IMAGE}\nRUN echo {page} > /page\n")
            self.swarmctl("build", "-q", "-t", "mine:1", self.folder)

        build("first")
        command = ["sh", "-c", "cat /page; exec sleep 1000"]
        self.swarmctl("service", "create", "--name=mine", "--mode=global", "--init", "mine:1", *command)
        self.becomes(lambda: self.logs("mine").splitlines().count("first"), 3)
        build("second")
        self.swarmctl("service", "update", "--image=mine:1", "--update-parallelism=0", "mine")
        self.becomes(lambda: self.logs("mine").splitlines().count("second"), 3)
        self.swarmctl("service", "rm", "mine")

    def test_archives_of_docker_and_oci_are_loaded(self) -> None:
        for kind in "docker", "oci":
            name, archive = f"loaded-{kind}", self.folder / f"{kind}.tar"
            self.copy_without_tls(f"docker://{self.base}", f"{kind}-archive:{archive}:{name}:1")
            self.assertIn(f"{name}:1", self.swarmctl("image", "load", "--input", archive, node="n2").text)
            command = ["sh", "-c", "echo from the archive; exec sleep 1000"]
            self.create_service(name, pinned_to("n2"), f"{name}:1", *command)
            self.await_log(name, "from the archive")
            self.swarmctl("service", "rm", name)

    def test_skopeo_pushes_to_the_cluster_and_pulls_from_it_with_a_client_certificate(self) -> None:
        address, folder = self.bed.address("n1"), self.folder
        request = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2"]
        self.execute(*request, "-subj", "/CN=ca", "-keyout", "ca.key", "-out", "ca.crt")
        request += ["-CA", "ca.crt", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE"]
        # Each folder has Docker's layout.
        for name in "server", "client", "anonymous":
            (folder / name).mkdir()
            shutil.copy(folder / "ca.crt", folder / name)
        for name in "server", "client":
            files = ["-keyout", f"{name}/{name}.key", "-out", f"{name}/{name}.cert"]
            self.execute(*request, "-subj", f"/CN={name}", "-addext", f"subjectAltName=IP:{address}", *files)
        self.kill("n1")
        keys = [f"--tlscert={folder}/server/server.cert", f"--tlskey={folder}/server/server.key"]
        self.start("n1", f"--tcp={address}:2376", f"--tlscacert={folder}/ca.crt", *keys)

        self.swarmctl("image", "save", "--output=box.tar", IMAGE)
        source, image = f"docker-archive:{folder}/box.tar", f"docker://{address}:2376/team/pushed:1"
        refused = self.copy(f"--dest-cert-dir={folder}/anonymous", source, image, must_succeed=False)
        self.assertNotEqual(refused.status, 0)
        self.copy(f"--dest-cert-dir={folder}/client", source, image)

        # All nodes can run the image by its name.
        self.assertEqual(self.swarmctl("run", "--rm", "team/pushed:1", "echo", "here", node="n2").text, "here")
        self.create("pushed", "team/pushed:1", "--mode=global")
        self.assertEqual(self.task_nodes("pushed"), self.nodes)

        self.copy(f"--src-cert-dir={folder}/client", image, f"dir:{folder}/back")
        self.assertEqual(self.body("/v2/team/pushed/manifests/1"), (folder / "back/manifest.json").read_text())
        self.assertEqual(self.bed.get("/v2/team/pushed/tags/list")["tags"], ["1"])
        self.assertIn(address, self.body("/v2/team/pushed/tags/list", "n2"), "a worker names the manager")
        self.swarmctl("service", "rm", "pushed")
