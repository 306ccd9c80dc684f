"""Builds from Dockerfiles, from the command to the running container: with swarmctl, and with buildx."""

import json
import unittest
import uuid
from collections.abc import Callable
from typing import Any

from harness import IMAGE, Result
from harness.case import DOCKER_CLIENTS
from harness.containers import ContainerCase
from harness.forge import Repository

DOCKER_WITH_PLUGINS = DOCKER_CLIENTS / "usr/bin/docker"
needs_buildx = unittest.skipUnless(DOCKER_WITH_PLUGINS.exists(), "no docker in .build/docker-clients: make test-deps")

WITH_MOUNTS = f"""\
# syntax=docker/dockerfile:1
FROM {IMAGE} AS build
ARG NAME=nobody
WORKDIR /src
COPY page.txt ./
RUN --mount=type=cache,target=/cache --mount=type=secret,id=key <<EOF
echo built >> /cache/times
cp /cache/times times
test ! -e /run/secrets/key || wc -c < /run/secrets/key > size
echo "$NAME says $(cat page.txt)" > page
EOF

FROM scratch
COPY --from=build /bin/busybox /bin/
COPY --from=build --chown=1000 /src/ /site/
USER 1000
ENTRYPOINT ["/bin/busybox"]
CMD ["cat", "/site/page"]
"""
WITH_TWO_CONTEXTS = f"""\
FROM {IMAGE} AS files
ARG NAME=nobody
COPY page.txt /site/
COPY --from=more extra.txt /site/
RUN --mount=type=secret,id=key,required wc -c < /run/secrets/key > /site/size; echo "$NAME builds"
FROM files
RUN echo ready > /site/state
CMD ["cat", "/site/page.txt", "/site/extra.txt", "/site/size", "/site/state"]
"""
WITH_A_PAGE = f"FROM {IMAGE}\nCOPY page.txt /\n"


def running(command: str) -> str:
    return f"FROM {IMAGE}\nRUN {command}\n"


FAILING = running("echo before; exit 5")


class Builds(ContainerCase):
    budget_seconds = 150
    docker_program = DOCKER_WITH_PLUGINS

    def buildx(self, *words: object, **options: Any) -> Result:
        """`docker build`, which speaks BuildKit's protocol."""
        return self.docker("build", "--progress=plain", *words, **options)

    def bake(self, *words: object, **options: Any) -> Result:
        return self.docker("buildx", "bake", "--progress=plain", *words, **options)

    def failure(self, build: Callable[..., Result], *words: object) -> str:
        """The standard error of a build in which a step exits with 5."""
        result = build(*words, must_succeed=False)
        self.assertNotEqual(result.status, 0, result.stderr[-2000:])
        self.assertTrue("non-zero code: 5" in result.stderr, result.stderr[-2000:])
        return result.stderr

    def test_image_is_built_and_runs(self) -> None:
        def build(*options: str) -> Result:
            return self.swarmctl("build", "--build-arg=NAME=ann", "--secret=id=key,src=key", *options, "site")

        def output(*command: str) -> str:
            return self.swarmctl("run", "--rm", "site:1", *command).text

        secret = f"hush-{uuid.uuid4()}"
        self.write("key", secret)
        self.write("site/Dockerfile", WITH_MOUNTS)
        self.write("site/page.txt", "hello")
        self.assertIn("COPY page.txt", build("-t", "site:1").stderr)
        self.assertEqual(output(), "ann says hello")
        image = self.swarmctl("image", "inspect", "-f", "{{.Id}}", "site:1").text
        self.assertEqual(self.events("{{.Action}}", "type=image", f"image={image}"), ["create", "tag"])
        self.assertEqual(output("cat", "/site/size"), str(len(secret)))
        self.assertEqual(build("-q").stdout, build("-q").stdout)

        # One step runs again, and its cache mount has kept its content.
        self.write("site/page.txt", "good morning")
        build("-t", "site:1")
        self.assertEqual(output(), "ann says good morning")
        self.assertEqual(output("cat", "/site/times"), "built\nbuilt")

        # The result contains neither the secret nor its mount point.
        build("--target=build", "--output=type=tar,dest=files.tar")
        files = (self.folder / "files.tar").read_bytes()
        self.assertEqual(
            [text for text in ("src/times", secret, "run/secrets") if text.encode() in files], ["src/times"]
        )

        errors = self.failure(self.swarmctl, "build", "-f", self.write("site/Failing", FAILING), "site")
        self.assert_contains(errors, "Failing:2", "  before")

    def test_stack_deploy_builds_its_image(self) -> None:
        web = {
            "image": "brought:1",
            "build": {"dockerfile_inline": running("echo here > /page")},
            "init": True,
            "command": ["sh", "-c", "cat /page; exec sleep 1000"],
        }
        file = self.write("compose.yml", {"services": {"web": web}})
        # Without `--build`, the image would be requested from Docker Hub.
        self.swarmctl("stack", "deploy", "--build", "-c", file, "brought")
        self.becomes(lambda: self.service_log("brought_web"), "here")
        spec = self.bed.get("/services/brought_web")["Spec"]
        self.assertRegex(spec["TaskTemplate"]["ContainerSpec"]["Image"], "^brought:1@sha256:")
        self.swarmctl("stack", "rm", "brought")

    @needs_buildx
    def test_buildx_builds_caches_and_exports_an_image(self) -> None:
        site = ("-f", "site/web.Dockerfile", "--secret=id=key,src=key", "--build-context=more=more")
        site += ("--build-arg=NAME=ann", "site")
        self.write("site/web.Dockerfile", WITH_TWO_CONTEXTS)
        self.write("site/page.txt", "hello\n")
        self.write("site/ignored/file", "large")
        self.write("site/.dockerignore", "ignored\n")
        self.write("more/extra.txt", "more\n")
        self.write("key", "12345678")
        first = self.buildx("-t", "buildx:1", *site).stderr
        self.assert_contains(first, "ann builds", "naming to docker.io/library/buildx:1")
        self.assertEqual(self.docker("run", "--rm", "buildx:1").stdout, "hello\nmore\n8\nready\n")
        self.assert_contains(self.buildx("-t", "buildx:1", *site).stderr, "RUN echo ready > /site/state\n", "CACHED")

        self.buildx("--output=files", *site)
        self.assertEqual((self.folder / "files/site/page.txt").read_text(), "hello\n")
        self.assertFalse((self.folder / "files/ignored").exists())
        self.buildx("--output=type=docker,dest=image.tar", *site)
        self.assertIn("Loaded image", self.docker("load", "-i", "image.tar").stdout)

        self.write("site/web.Dockerfile", FAILING)
        self.assert_contains(self.failure(self.buildx, *site), "web.Dockerfile:2", "before")
        # The client's standard input is /dev/null.
        self.fails_with("the Dockerfile cannot be empty", self.docker, "build", "-")

    @needs_buildx
    def test_buildx_shows_every_line_of_a_verbose_step(self) -> None:
        """The client sends a ping for nearly every message, and the HTTP/2 library accepts only 200 in 30 seconds."""
        steps = {
            1_000: "i=0; while [ $i -lt 1000 ]; do i=$((i+1)); echo line; usleep 2000; done",
            50_000: "yes line | head -n 50000",
        }
        for count, command in steps.items():
            self.write("Dockerfile", running(command))
            self.assertEqual(self.buildx("--no-cache", ".").stderr.count(" line\n"), count)

    @needs_buildx
    def test_buildx_export_to_the_client_leaves_the_images_of_the_node(self) -> None:
        def images() -> dict[str, str]:
            listed = self.bed.get("/images/json")
            return {tag: image["Id"] for image in listed for tag in image["RepoTags"] or () if "outputs:" in tag}

        # The Dockerfile is reached through two symlinks, and a sibling directory has almost the same name.
        self.write("site/v2/Dockerfile", f'FROM {IMAGE}\nCMD ["first"]\n')
        self.write("site/dockerfile/large", "x" * (2 << 20))
        (self.folder / "site/Dockerfile").symlink_to("current/Dockerfile")
        (self.folder / "site/current").symlink_to("v2")
        self.buildx("-t", "outputs:1", "site")
        first = images()["outputs:1"]

        links = "mkdir /new && cd /new && echo a > file && ln file same && ln -s file link && ln link twin"
        self.write("site/v2/Dockerfile", running(links))
        self.buildx("--output=files", "site")
        for name in "file", "same", "link", "twin":
            self.assertEqual((self.folder / "files/new" / name).read_text(), "a\n")
        self.buildx("-t", "outputs:1", "-t", "outputs:2", "-o", "type=oci,dest=image.tar", "site")
        self.assertEqual(images(), {"outputs:1": first})
        self.assertIn("outputs:2", self.docker("load", "-i", "image.tar").stdout)
        self.assertNotEqual(images()["outputs:1"], first)
        self.assertIn("outputs:2", images())
        self.buildx("-o", "type=cacheonly", "--label=a=b", "site")
        self.becomes(lambda: self.docker("images", "-q", "--filter=label=a=b").stdout, "")

    @needs_buildx
    def test_buildx_shows_more_error_output_than_fits_in_a_header(self) -> None:
        lines = r"i=0; while [ $i -lt 30 ]; do printf '%5000s\n' é | tr ' ' %; i=$((i+1)); done"
        self.write("Dockerfile", running(f"{lines}; echo the end; exit 5"))
        self.assertRegex(self.failure(self.buildx, ".")[-2000:], r"the end\n\Z")

    @needs_buildx
    def test_bake_builds_many_images(self) -> None:
        names = [f"t{number}" for number in range(1, 41)]
        targets = [
            f"""target "{name}" {{
              dockerfile = "Last"
              contexts = {{ base = "target:base" }}
              args = {{ NAME = "{name}" }}
              tags = ["bake-{name}:1"]
            }}"""
            for name in names
        ]
        group = f'group "default" {{ targets = {json.dumps(names)} }}'
        self.write("docker-bake.hcl", "\n".join([group, 'target "base" {}', *targets]))
        self.write("Dockerfile", WITH_A_PAGE)
        self.write("Last", "FROM base\nARG NAME\nENV NAME=$NAME\nCOPY page.txt /again\n")
        self.write("page.txt", "hello\n")
        # The second time, all of it is cached.
        for _ in range(2):
            self.bake()
        shown = self.docker("run", "--rm", "bake-t40:1", "sh", "-c", "echo $NAME; cat /again")
        self.assertEqual(shown.stdout, "t40\nhello\n")

        # When a target that others depend on fails, the client shows the real cause.
        self.write("Dockerfile", FAILING)
        self.assertNotIn("CancellationError", self.failure(self.bake))

    @needs_buildx
    def test_bake_builds_a_repository(self) -> None:
        """The client sends its own build definitions, to read the repository's files and to name it as a context."""
        bake_file = 'target "default" { tags = ["repository:1"] }\n'
        files = {"Dockerfile": WITH_A_PAGE, "page.txt": "hello\n", "docker-bake.hcl": bake_file}
        Repository(self.folder / "web").commit(files)
        options = ("--reuseaddr", "--export-all", "--listen=127.0.0.1", f"--base-path={self.folder}")
        self.background("n1", "git", "daemon", *options)
        self.until("git listens", lambda: self.on("n1", "git", "ls-remote", "git://127.0.0.1/web"))
        self.bake("git://127.0.0.1/web")
        self.assertEqual(self.docker("run", "--rm", "repository:1", "cat", "/page.txt").stdout, "hello\n")
