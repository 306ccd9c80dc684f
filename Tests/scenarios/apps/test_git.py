"""Git changes only what it was told to: settings, pruning, held and unrelated commits, and previews."""

import json

from git import GitCase, compose

from harness import IMAGE, LabCase, slow
from harness.forge import TOKEN, Repository
from harness.sops import encrypted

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


class Following(GitCase):
    at_once, budget_seconds = 3, 90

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
        for request in (bare, bare | {"Rotate": False, "Token": "newer"}):
            with self.assertRaisesRegex(Exception, "would also reset --branch, --compose-file, --env"):
                self.bed.call("PUT", f"/stacks/{self.name}/source", request)

    def test_repeating_all_settings_rotates_as_before(self) -> None:
        self.follow(self.forge.url(self.name), "--branch=release", "-c", "prod.yml")
        before = self.source()
        after = self.bed.call("PUT", f"/stacks/{self.name}/source", before["Settings"] | {"Rotate": True})
        self.assertEqual(after["Settings"], before["Settings"])
        self.assertNotEqual(after["Webhook"], before["Webhook"])

    def test_script_that_repeats_its_token_removes_a_variable(self) -> None:
        path = f"/stacks/{self.name}/source"
        settings = {"URL": self.forge.url(self.name, "private"), "Branch": "main", "Token": TOKEN}
        self.bed.call("PUT", path, settings | {"Variables": {"DEBUG": "1"}})
        self.assertEqual(self.bed.call("PUT", path, settings)["Settings"]["Variables"], {})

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


class Commits(GitCase):
    at_once, budget_seconds = 3, 120

    def await_hold(self, commit: str) -> dict:
        def state() -> object:
            view = self.source()
            return view.get("Cause"), view.get("Attempt", {}).get("Commit")

        self.becomes(state, ("held", commit))
        return self.source()

    def spec(self) -> dict:
        return self.bed.get(f"/services/{self.name}_web")["Spec"]

    def test_commit_that_would_empty_a_password_waits_for_its_value_or_an_approval(self) -> None:
        repository, file = Repository(self.forge.folder / self.name), compose({"JWT": "${JWT}"})
        variables = self.write("variables", "JWT=hunter2-long\n")
        self.swarmctl("stack", "deploy", "-c", self.write("compose.yml", file), "--env-file", variables, self.name)
        commit = repository.commit({"compose.yml": file})
        self.follow(self.forge.url(self.name), "--interval=1s")
        # Clients before 0.6.0 cannot read the state `held`.
        self.assertEqual(self.await_hold(commit)["State"], "failed")
        self.assertRegex(self.swarmctl("git", "ls").output, f"{self.name} .* held .*environment.JWT")
        self.assertEqual(self.environment(self.name), ["JWT=hunter2-long"])
        self.follow("--env-file", variables)
        self.await_commit(commit)
        self.assertEqual(self.environment(self.name), ["JWT=hunter2-long"])

        misspelt = repository.commit({"compose.yml": compose({"JWT": "${JTW}"})})
        self.assertNotIn("hunter2", self.await_hold(misspelt)["Why"])
        refusal = self.swarmctl("stack", "approve", self.name, commit, must_succeed=False).output
        self.assertIn(f"the held commit is {misspelt[:7]}", refusal)
        self.swarmctl("stack", "approve", self.name, misspelt[:7])
        self.await_commit(misspelt)
        self.assertEqual(self.environment(self.name), ["JWT="])
        self.assertIn("JTW is not set", self.source()["Deployed"]["Warnings"][0])
        self.assertRegex(self.swarmctl("git", "ls").output, f"{self.name} .* deployed .*2 warnings")

    def test_unrelated_commit_does_nothing_unless_asked_or_the_stack_is_gone(self) -> None:
        def replicas() -> int:
            return self.spec()["Mode"]["Replicated"]["Replicas"]

        repository = Repository(self.forge.folder / self.name)
        commit = repository.commit({"compose.yml": compose({})})
        self.follow(self.forge.url(self.name), "--interval=1s")
        self.await_commit(commit)
        self.swarmctl("service", "scale", f"{self.name}_web=0")
        commit = repository.commit({"README": "1"})
        self.becomes(lambda: self.source()["Deployed"]["Commit"], commit)
        self.assertEqual((replicas(), self.source()["State"]), (0, "drifted"))
        self.swarmctl("git", "sync", "--deploy", self.name)
        self.await_commit(commit)
        self.assertEqual(replicas(), 1)
        self.assertIn("deploy.replicas", self.source()["Deployed"]["Warnings"][0])
        self.swarmctl("stack", "rm", self.name)
        self.await_commit(repository.commit({"README": "2"}))
        self.assertEqual(replicas(), 1)

    def begin(self, environment: dict[str, str], dot_env: str) -> Repository:
        repository = Repository(self.forge.folder / self.name)
        commit = repository.commit({"compose.yml": compose(environment), ".env": dot_env})
        self.follow(self.forge.url(self.name), "--interval=1s")
        self.await_commit(commit)
        return repository

    def warnings(self) -> str:
        return "\n".join(self.source()["Deployed"]["Warnings"])

    def test_deleted_line_is_deployed_with_a_warning_and_a_deleted_env_file_is_held(self) -> None:
        repository = self.begin({"A": "${A}", "B": "${B}", "URL": "${URL}"}, "A=sale\nB=b\nURL=shop/$A\n")
        self.await_commit(repository.commit({".env": "B=b\nURL=shop/$A\n"}))
        self.assertEqual(self.environment(self.name), ["A=", "B=b", "URL=shop/"])
        self.assertIn("deployed although environment.A", self.warnings())
        repository.git("rm", ".env")
        commit = repository.commit({})
        self.assertIn("environment.B", self.await_hold(commit)["Why"])
        self.swarmctl("stack", "approve", self.name, commit)
        self.await_commit(commit)
        self.assertEqual(self.environment(self.name), ["A=", "B=", "URL="])
        self.assertIn("deployed although environment.B", self.warnings())

    def test_deleted_encrypted_env_file_is_held_until_its_values_are_given(self) -> None:
        dot_env = encrypted("app.env", self.swarmctl("stack", "key", self.name).text)
        repository = self.begin({"A": "${PASSWORD}", "B": "${COLOR_unencrypted}"}, dot_env)
        repository.git("rm", ".env")
        commit = repository.commit({})
        self.assertIn("environment.A", self.await_hold(commit)["Why"])
        self.follow("-e", "PASSWORD=given", "-e", "COLOR_unencrypted=red")
        self.await_commit(commit)
        self.assertEqual(self.environment(self.name), ["A=given", "B=red"])

    def test_value_by_hand_outlasts_an_empty_commit_and_a_deleted_line(self) -> None:
        repository = self.begin({"A": "${A}", "B": "${B}"}, "A=committed\n")
        self.swarmctl("service", "update", "--env-add=A=hand", "--env-add=B=hand", f"{self.name}_web")
        self.becomes(lambda: self.source()["Deployed"]["Commit"], repository.commit({}))
        self.assertIn("the empty commit deploys nothing, because environment.B", self.warnings())
        commit = repository.commit({".env": "B=hand\n"})
        self.assertIn("environment.A", self.await_hold(commit)["Why"])
        self.assertEqual(self.environment(self.name), ["A=hand", "B=hand"])

    def test_empty_commit_deploys_again_also_after_an_unrelated_one(self) -> None:
        repository = self.begin({}, "")
        self.swarmctl("service", "scale", f"{self.name}_web=0")
        repository.commit({"README": "1"})
        self.await_commit(repository.commit({}))
        self.assertEqual(len(self.tasks(f"{self.name}_web")), 1)

    def test_list_names_the_commit_that_a_rollback_has_restored(self) -> None:
        repository = self.begin({"V": "1"}, "")
        first = repository.git("rev-parse", "HEAD")
        self.await_commit(repository.commit({"compose.yml": compose({"V": "2"})}))
        self.swarmctl("stack", "rollback", "--detach", self.name)
        self.assertIn(f"{self.name} {first[:7]}", self.swarmctl("git", "ls", "--format={{.Stack}} {{.Commit}}").stdout)

    def test_dockerfile_keeps_its_variables_and_secrets(self) -> None:
        repository, secret = Repository(self.forge.folder / self.name), f"{self.name}_key"
        dockerfile = f'FROM {IMAGE}\nCOPY version /\nSTOPSIGNAL SIGKILL\nCMD ["sleep", "999"]\n'
        commit = repository.commit({"Dockerfile": dockerfile, "version": "1", ".env": "GONE=1\n"})
        self.follow(self.forge.url(self.name), "--interval=1s", "-e", "FOLLOW=1")
        self.await_commit(commit)
        self.swarmctl("secret", "create", "--label", f"com.docker.stack.namespace={self.name}", secret, "-", input="a")
        self.swarmctl("service", "update", "-d", "--env-add=HAND=1", "--secret-add", secret, f"{self.name}_web")
        self.await_commit(repository.commit({"version": "2", ".env": ""}))
        self.assertEqual(self.environment(self.name), ["FOLLOW=1", "HAND=1"])
        self.assertEqual(self.spec()["TaskTemplate"]["ContainerSpec"]["Secrets"][0]["SecretName"], secret)

    def test_preview_gets_only_the_variables_and_secrets_that_are_named(self) -> None:
        repository, secret = Repository(self.forge.folder / self.name), f"{self.name}_key"
        self.swarmctl("secret", "create", "--label", f"com.docker.stack.namespace={self.name}", secret, "-", input="a")
        file = json.loads(compose({"A": "${A:-}", "B": "${B:-}"}, secrets={secret: {"external": True}}))
        file["services"]["web"]["secrets"] = [secret]
        commit, preview = repository.commit({"compose.yml": json.dumps(file)}), f"{self.name}--try"
        repository.git("branch", "try")

        def given() -> object:
            container = self.bed.get(f"/services/{preview}_web")["Spec"]["TaskTemplate"]["ContainerSpec"]
            return container["Env"], [use["SecretName"] for use in container.get("Secrets") or []]

        self.follow(self.forge.url(self.name), "-e", "A=1", "-e", "B=2", "--previews=try", "--preview-domain=b.test")
        self.await_commit(commit, preview)
        self.assertEqual(given(), (["A=", "B="], []))
        self.follow("--preview-env=A", "--preview-secret", secret)
        self.becomes(given, (["A=1", "B="], [secret]))
        self.follow("--unset=preview-env", "--unset=preview-secret")
        self.becomes(given, (["A=", "B="], []))

    @slow
    def test_mend_takes_over_from_a_commit_whose_task_never_gets_healthy(self) -> None:
        def file(version: str, check: str) -> dict[str, str]:
            content = json.loads(compose({"V": version}))
            content["services"]["web"]["healthcheck"] = {"test": check, "interval": "1s", "start_period": "1h"}
            return {"compose.yml": json.dumps(content)}

        repository = Repository(self.forge.folder / self.name)
        commit = repository.commit(file("1", "true"))
        self.follow(self.forge.url(self.name), "--interval=1s", "-e", "SWARM_DEPLOY_TIMEOUT=25m")
        self.await_commit(commit)
        repository.commit(file("2", "false"))
        self.becomes(lambda: self.environment(self.name), ["V=2"])
        self.await_commit(repository.commit(file("3", "true")))
        self.assertEqual(self.environment(self.name), ["V=3"])
