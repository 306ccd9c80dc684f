"""`x-swarm-edition` and `--edition`, by hand and from git."""

import json

from harness import IMAGE, LabCase
from harness.forge import Repository

WEB = {"image": IMAGE, "command": "sleep 999", "stop_signal": "KILL", "deploy": {"update_config": {"monitor": "1s"}}}
MISSPELT = {"services": {"web": WEB | {"enviroment": {"MODE": "live"}}}}
ADVICE = "did you mean environment?"


class Editions(LabCase):
    at_once, budget_seconds = 2, 60

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()
        cls.bed.on("n1", "swarmctl", "image", "push", IMAGE)

    def test_misspelt_key_deploys_only_without_the_edition(self) -> None:
        for file, words in ((MISSPELT | {"x-swarm-edition": 2027}, ()), (MISSPELT, ("--edition=2027",))):
            refused = self.deploy(file, *words, must_succeed=False)
            self.assertEqual(refused.status, 1)
            self.assertIn(ADVICE, refused.stderr)
        self.assertIn("write 2027", self.deploy(MISSPELT, "--edition=2031", must_succeed=False).stderr)
        self.assertNotIn(self.name, self.swarmctl("stack", "ls").stdout)
        self.assertIn(ADVICE, self.deploy(MISSPELT).stderr)

    def test_followed_stack_keeps_its_edition_until_it_is_unset(self) -> None:
        def source() -> dict:
            return self.bed.get(f"/stacks/{self.name}/source")

        Repository(self.forge.folder / self.name).commit({"compose.yml": json.dumps(MISSPELT)})
        self.swarmctl("git", "follow", self.name, self.forge.url(self.name), "--edition=2027")
        self.becomes(lambda: source()["State"], "failed")
        self.assertIn(ADVICE, source()["Why"])
        self.assertIn("edition: 2027", self.swarmctl("git", "follow", self.name, "--interval=2s").stdout)
        self.swarmctl("git", "follow", self.name, "--unset=edition")
        self.becomes(lambda: source()["State"], "deployed")
