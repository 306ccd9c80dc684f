"""Registries as they are: tokens expire, quotas run out, answers differ, and mirrors stand in front."""

import json
import os
from pathlib import Path
from unittest import mock

from registries import SECRET, WITH_ACCOUNT, RegistryCase

from harness import basic, eventually, slow
from harness.forge import MANIFEST_TYPE, digest
from harness.registry import USER, Registry


@basic
class Registries(RegistryCase):
    managers, workers, budget_seconds, at_once = 1, 1, 40, 3

    def test_task_waits_until_a_rate_limit_ends(self) -> None:
        self.publish()
        self.registry.limit = {"Retry-After": "3"}
        self.create("n2", image=self.pinned())
        eventually(lambda: self.assertIn("limits requests", self.status("n2")["Message"]))
        self.registry.limit = None
        self.reaches("running", "n2")

    def test_expired_token_stops_no_move_and_helps_nobody_else(self) -> None:
        self.expire(403)
        other = f"{self.name}-other"
        self.create("n2", *WITH_ACCOUNT, name=other, image=self.pinned())
        self.reaches("rejected", "n2", other)
        self.assertIn("has expired", self.status("n2", other)["Err"])
        self.assertIn("has expired", self.swarmctl("pull", self.pinned(), node="n2", must_succeed=False).stderr)
        self.move()

    def test_task_copies_from_a_node_instead_of_waiting_for_quota(self) -> None:
        self.publish()
        self.create("n1")
        self.reaches("running", "n1")
        self.registry.limit = {"Retry-After": "100"}
        self.move()

    def test_task_fails_at_once_if_the_limit_lasts_for_hours(self) -> None:
        self.publish()
        self.registry.limit = {"Retry-After": "21600"}
        self.create("n2", image=self.pinned())
        self.reaches("rejected", "n2")
        self.assertIn("asked again in", self.status("n2")["Err"])

    def test_pull_costs_quota_only_if_the_tag_has_moved(self) -> None:
        for _ in range(2):
            made = self.publish()
            self.assertEqual([self.pull(), self.pull(), self.registry.counted], [made, made, 1])
        self.registry.expired_status = 403
        self.assertIn("has expired", self.swarmctl("pull", self.image, must_succeed=False).stderr)

    def test_deploying_an_unchanged_index_costs_no_quota(self) -> None:
        self.publish()
        manifest = self.registry.content["1"]
        entry = {"mediaType": MANIFEST_TYPE, "digest": digest(manifest), "size": len(manifest)}
        self.registry.store("1", json.dumps({"schemaVersion": 2, "manifests": [entry]}).encode())
        self.create("n2")
        self.reaches("running", "n2")
        self.registry.requests.clear()
        self.swarmctl("service", "update", "--detach", "--image", self.image, self.name)
        described = self.bed.get(f"/distribution/{self.image}/json")
        self.assertEqual(described["Descriptor"]["digest"], digest(self.registry.content["1"]))
        self.swarmctl("pull", self.image, node="n2")
        self.assertEqual(self.registry.counted, 0)

    def test_moved_tag_is_pulled_where_head_does_not_tell(self) -> None:
        self.registry.has_digest_header = False
        self.assertEqual(self.publish(), self.pull())
        made = self.publish()
        self.assertEqual(self.pull(), made)
        self.registry.has_head = False
        self.assertEqual(self.pull(), made)

    def test_push_takes_the_answers_of_ecr(self) -> None:
        self.registry.patch_status = 201
        self.assertEqual(self.publish(), self.pull())
        self.registry.patch_has_location = False
        self.assertEqual(self.publish(), self.pull())

    def test_push_that_is_answered_with_200_must_have_stored_the_image(self) -> None:
        self.registry.put_status = 200
        self.assertEqual(self.publish(), self.pull())
        self.registry.fixed["/"] = 200, b"<h1>Sign in</h1>", {}
        self.assertIn("has not stored the manifest", self.swarmctl("push", self.image, must_succeed=False).stderr)

    def test_storage_of_a_registry_cannot_ask_for_the_password(self) -> None:
        self.publish()
        storage = self.start_registry()
        storage.fixed["/"] = 401, b"", {"WWW-Authenticate": f'Bearer realm="http://{storage.host}/token"'}
        self.registry.fixed["/blobs/"] = 307, b"", {"Location": f"http://{storage.host}/blob"}
        # n1 keeps a removed image's blobs while it stores the image of another test.
        self.swarmctl("pull", "--username", USER, self.image, node="n2", must_succeed=False, **SECRET)
        self.assertEqual({(request.path, request.authorization) for request in storage.requests}, {("/blob", None)})

    def test_token_may_have_any_lifetime(self) -> None:
        self.registry.fixed["/v2/"] = 401, b"", {"WWW-Authenticate": f'Bearer realm="http://{self.registry.host}/key"'}
        for seconds in (2**63 - 1, -(2**63)):
            self.registry.fixed["/key"] = 200, json.dumps({"token": str(seconds), "expires_in": seconds}).encode(), {}
            self.assertIn("401", self.swarmctl("pull", self.image, must_succeed=False).stderr)
            self.assertEqual(self.registry.requests[-1].authorization, f"Bearer {seconds}")

    def test_images_count_their_containers_since_api_1_51(self) -> None:
        self.assertEqual(self.publish(), self.pull())

        def count(version: str) -> int:
            return self.bed.get(f"/v{version}/images/json", filters={"reference": [self.image]})[0]["Containers"]

        self.assertEqual(count("1.51"), 0)
        self.swarmctl("create", self.image, "true")
        self.assertEqual([count("1.50"), count("1.51")], [-1, 1])


@slow
class OtherRefusals(RegistryCase):
    managers, workers, budget_seconds, at_once = 1, 1, 60, 3

    def test_service_moves_after_a_401(self) -> None:
        self.expire(401)
        self.move()

    def test_service_moves_after_a_400(self) -> None:
        self.expire(400)
        self.move()

    def test_task_outlasts_a_limit_without_retry_after(self) -> None:
        self.publish()
        self.registry.limit = {}
        self.create("n2", image=self.pinned())
        eventually(lambda: self.assertIn("limits requests", self.status("n2")["Message"]))
        self.registry.limit = None
        self.reaches("running", "n2")


class Mirrors(RegistryCase):
    budget_seconds = 25
    # A request for Docker Hub itself ends at this proxy, which forwards nothing.
    proxy_port = 5000
    proxy = f"http://127.0.0.1:{proxy_port}"

    @classmethod
    def setUpClass(cls) -> None:
        cls.enterClassContext(mock.patch.dict(os.environ, HTTPS_PROXY=cls.proxy, https_proxy=cls.proxy))
        cls.enterClassContext(mock.patch.dict(os.environ, NO_PROXY="127.0.0.1", no_proxy="127.0.0.1"))
        super().setUpClass()
        cls.enterClassContext(Registry(cls.lab, cls.proxy_port))

    def test_mirrors_come_first_and_get_neither_accounts_nor_pushes(self) -> None:
        closed, mirror, of_hub = (self.start_registry() for _ in range(3))
        closed.needs_account = True
        options = [f"--registry-mirror={self.registry.host}=http://{server.host}" for server in (closed, mirror)]
        self.kill("n1")
        self.start("n1", f"--registry-mirror=http://{of_hub.host}", *options)
        info = eventually(lambda: self.bed.get("/info"))
        self.assertEqual(info["RegistryConfig"]["Mirrors"], [f"http://{of_hub.host}/"])
        made = self.publish()
        self.assertEqual(closed.requests + mirror.requests, [])

        mirror.content = dict(self.registry.content)
        self.create("n1", *WITH_ACCOUNT)
        self.reaches("running", "n1")
        self.assertEqual([self.pull(), self.registry.requests], [made, []])

        made = self.publish()
        mirror.content = dict(self.registry.content)
        layer = json.loads(mirror.content["1"])["layers"][0]["digest"]
        mirror.content[layer] = mirror.content[layer][::-1]
        self.registry.needs_account = True
        self.assertEqual(self.pull(), made)
        self.assertTrue(any(request.path.endswith(layer) for request in self.registry.requests))

        missing = self.swarmctl("pull", f"{self.image}0", must_succeed=False)
        self.assertIn(f"mirror http://{mirror.host}: unknown", missing.stderr)
        self.assertEqual({request.authorization for request in closed.requests + mirror.requests}, {None})
        self.assertEqual({request.path.partition("?")[2] for request in mirror.requests}, {f"ns={self.registry.host}"})
        self.assertEqual(of_hub.requests, [])

        has_proxy = f"HTTPS_PROXY={self.proxy}".encode() in Path(f"/proc/{self.lab.daemon('n1')}/environ").read_bytes()
        self.assertTrue(has_proxy)
        of_hub.content, self.image = self.registry.content, f"{self.name}:1"
        self.assertEqual(self.pull(), made)
        self.assertEqual(of_hub.requests[0].path, f"/v2/library/{self.name}/manifests/1")
        self.assertIn(f"Registry Mirrors:\n  http://{of_hub.host}/", self.docker("info").stdout)
