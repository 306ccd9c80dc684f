"""Git changes only what it was told to: settings, pruning and previews."""

import json

from harness import IMAGE, LabCase
from harness.forge import TOKEN, Repository

# By the names that --unset takes: the field of `git inspect`, the option's value, the stored value, and the default.
SETTINGS = {
    "branch": ("Branch", "release", "release", "main"),
    "compose-file": ("Files", "prod.yml", ["prod.yml"], []),
    "env": ("Variables", "MODE=live", {"MODE": "live"}, {}),
    "host-name": ("Host", "shop.test", "shop.test", None),
    "interval": ("Interval", "90500ms", "90500ms", None),
    "notify": ("Notify", *[f"http://{LabCase.host_address}:8090/notices/private"] * 2, None),
    "preview-domain": ("PreviewDomain", "try.test", "try.test", None),
    "preview-limit": ("PreviewLimit", "7", 7, 5),
    "previews": ("Previews", "try/*", ["try/*"], []),
}


def compose(environment: dict[str, str], **sections: object) -> str:
    web = {"image": IMAGE, "command": "sleep 999", "environment": environment, "stop_signal": "KILL"}
    return json.dumps({"services": {"web": web | {"deploy": {"update_config": {"monitor": "1s"}}}}} | sections)


class Following(LabCase):
    at_once, budget_seconds = 3, 90

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()
        cls.bed.on("n1", "swarmctl", "image", "push", IMAGE)

    def follow(self, *words: object, **options: object) -> str:
        return self.swarmctl("git", "follow", self.name, *words, **options).output

    def source(self) -> dict:
        return self.bed.get(f"/stacks/{self.name}/source")

    def await_commit(self, commit: str, stack: str = "") -> None:
        def state() -> object:
            views = [view for view in self.bed.get("/sources") if view["Stack"] == (stack or self.name)]
            return [(view["State"], view.get("Why"), view.get("Deployed", {}).get("Commit")) for view in views]

        self.becomes(state, [("deployed", None, commit)])

    def environment(self, stack: str) -> list[str]:
        return self.bed.get(f"/services/{stack}_web")["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"]

    def test_each_setting_is_kept_printed_and_removable(self) -> None:
        url = self.forge.url(self.name)
        self.follow(url, *(f"--{name}={row[1]}" for name, row in SETTINGS.items()))
        expected = {"URL": url} | {field: stored for field, _, stored, _ in SETTINGS.values()}
        printed = self.follow(url, "--rotate")
        self.assertEqual(self.source()["Settings"], expected)
        self.assertNotIn("private", printed)
        for name, (field, value, _, default) in SETTINGS.items():
            self.assertIn(f"  {name}: {value.removesuffix('notices/private')}", printed)
            self.assertNotIn(f"  {name}:", self.follow("--unset", name))
            expected |= {field: default} | ({"PreviewLimit": None} if name == "previews" else {})
            self.assertEqual(self.source()["Settings"], {key: it for key, it in expected.items() if it is not None})

    def test_variables_change_one_by_one(self) -> None:
        self.follow(self.forge.url(self.name), "-e", "A=1", "-e", "B=2", "-e", "PASSWORD=hunter2")
        self.assertIn("env: PASSWORD=***", self.follow("-e", "A=3", "--env-rm", "B"))
        self.assertEqual(self.source()["Settings"]["Variables"], {"A": "3", "PASSWORD": "hunter2"})
        self.assertIn("leave one out", self.follow("--branch=a", "--unset=branch", must_succeed=False))

    def test_credentials_and_trust_stay_with_their_address(self) -> None:
        def stored() -> list[str]:
            view = self.source()
            found = [view.get("TokenUser"), *map(view["Settings"].get, ["Authorities", "KnownHosts"])]
            return [text for text in found if text]

        web, file = self.forge.url(self.name), self.write("trust", "ann")
        for name, url, options in [
            ("token", web, ["--token-stdin", "--username=ann"]),
            ("ca-file", web.replace("http:", "https:"), ["--ca-file", file]),
            ("known-hosts", self.forge.ssh_url(self.name), ["--known-hosts", file]),
        ]:
            self.follow(url, "--branch=release", *options, input=TOKEN)
            self.assertIn(f"  {name}: as stored", self.follow(url, "--rotate"))
            self.assertEqual(stored(), ["ann"], name)
            self.follow("--unset", name)
            self.assertEqual(stored(), [], name)
            self.follow(*options, input=TOKEN)
            key = self.source().get("DeployKey", "none")
            self.assertIn(f"the URL has changed: {name}.", self.follow(url + "-moved"))
            self.assertEqual((stored(), self.source()["Branch"]), ([], "release"), name)
            self.assertNotEqual(self.source().get("DeployKey"), key)

    def test_new_token_deploys_the_same_branch_and_files(self) -> None:
        repository, url = Repository(self.forge.folder / self.name), self.forge.url(self.name, "private")
        commit = repository.commit({"compose.yml": compose({"MODE": "test"}), "prod.yml": compose({"MODE": "$MODE"})})
        repository.git("branch", "release")
        repository.commit({"README": "newer"})
        options = ["--branch=release", "-c", "prod.yml", "-e", "MODE=live", "--username=ann"]
        self.follow(url, *options, "--token-stdin", input="expired")
        self.assertIn("username: ann", self.follow(url, "--token-stdin", input=TOKEN))
        self.assertEqual(self.source()["TokenUser"], "ann")
        self.follow("--unset=username")
        self.await_commit(commit)
        self.assertEqual(self.environment(self.name), ["MODE=live"])
        # The request of `git follow --rotate` in 0.5.0.
        bare = {"URL": url, "Branch": "main", "Files": [], "Variables": {}, "Previews": [], "Rotate": True}
        with self.assertRaisesRegex(Exception, "would also reset --branch, --compose-file, --env"):
            self.bed.call("PUT", f"/stacks/{self.name}/source", bare)

    def test_repeating_all_settings_rotates_as_before(self) -> None:
        self.follow(self.forge.url(self.name), "--branch=release", "-c", "prod.yml")
        before = self.source()
        after = self.bed.call("PUT", f"/stacks/{self.name}/source", before["Settings"] | {"Rotate": True})
        self.assertEqual(after["Settings"], before["Settings"])
        self.assertNotEqual(after["Webhook"], before["Webhook"])

    def test_commit_prunes_only_what_deployments_made(self) -> None:
        def names(kind: str) -> list[str]:
            return sorted(item["Spec"]["Name"] for item in self.bed.get(f"/{kind}s", filters={"label": [label]}))

        repository, label = Repository(self.forge.folder / self.name), f"com.docker.stack.namespace={self.name}"
        by_hand = [f"{self.name}_key", f"{self.name}_key-20260101"]
        for kind in ("secret", "config"):
            for name in by_hand:
                self.swarmctl(kind, "create", "--label", label, name, "-", input="prepared")
        made = {"key": {"content": "a"}, "form": {"content": "b", "template_driver": "golang"}}
        made["fixed"] = {"content": "c", "name": f"{self.name}_fixed"}
        commit = repository.commit({"compose.yml": compose({}, secrets=made, configs=made)})
        self.follow(self.forge.url(self.name), "--interval=1s")
        self.await_commit(commit)
        self.assertEqual([len(names("secret")), len(names("config"))], [5, 5])
        self.await_commit(repository.commit({"compose.yml": compose({})}))
        self.assertEqual([names("secret"), names("config")], [by_hand, by_hand])

    def test_preview_takes_the_files_beside_its_compose_file_and_at_the_top(self) -> None:
        repository = Repository(self.forge.folder / self.name)
        commit = repository.commit(
            {
                "apps/shop/compose.yml": compose({"DB": "live", "MAIL": "live"}),
                "apps/shop/compose.preview.yml": "services: {web: {environment: {DB: beside}}}",
                "compose.preview.yml": "services: {web: {environment: {DB: top, MAIL: top}}}",
            }
        )
        repository.git("branch", "try")
        options = ["-c", "apps/shop/compose.yml", "--previews=try", "--preview-domain=a.test"]
        self.follow(self.forge.url(self.name), *options)
        self.await_commit(commit)
        self.await_commit(commit, f"{self.name}--try")
        self.assertEqual(self.environment(self.name), ["DB=live", "MAIL=live"])
        self.assertEqual(self.environment(f"{self.name}--try"), ["DB=beside", "MAIL=top"])
