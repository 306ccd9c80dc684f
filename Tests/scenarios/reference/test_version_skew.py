"""swarmctl and swarmd of different versions work together: during an upgrade, and on users' own machines."""

from pathlib import Path

from harness import releases
from harness.compatibility import command_line, lost_usages
from harness.upgrades import STACK, ReleaseCase

# Commands, each with a text that its output must contain.
CLUSTER = [
    ("node ls", "n1"),
    ("node inspect n1", "n1"),
    ("info", "n1"),
    ("version", "Client"),
    ("image ls", "box"),
    ("volume ls", ""),
    ("secret ls", ""),
    ("service create --no-resolve-image --stop-grace-period 0s --name web box:1 sleep 1000", ""),
    ("service ls", "web"),
    ("service ps web", "Running"),
    ("service inspect web", "box:1"),
    ("service update --no-resolve-image --env-add STEP=1 web", ""),
    ("service inspect web", "STEP=1"),
    ("service scale web=2", ""),
    ("service ls", "2/2"),
    ("service logs web", ""),
    ("stack deploy --resolve-image never --compose-file {stack} shop", ""),
    ("stack ls", "shop"),
    ("stack services shop", "shop_main"),
    ("stack ps shop", "Running"),
    ("network ls", "shop_own"),
]
LISTS = [("ps", "web.1"), ("ls", "box:1"), ("inspect web", "box:1")]
CONTAINERS = [
    ("run --rm --pull never box:1 echo said", "said"),
    ("run --detach --init --pull never --name plain box:1 sleep 1000", ""),
    ("ps", "plain"),
    ("ls", "box:1"),
    ("inspect plain", "sleep"),
    ("exec plain echo said", "said"),
    ("logs plain", ""),
    ("stop --time 0 plain", ""),
    ("ps --all", "plain"),
    ("rm plain", ""),
]
REMOVALS = [("stack rm shop", ""), ("service rm web", "")]
# Intentional differences, where the old behavior was wrong.
CORRECTED = {
    # With the old default, a tag that was pushed again kept its old digest, unlike with Docker's client.
    "swarmctl stack deploy --resolve-image: without it, it was changed",
    # With that default, a change of one service gave the database beside it a newer image, without a backup.
    "swarmctl stack deploy --resolve-image: without it, it was always",
    "swarmctl stack diff --resolve-image: without it, it was always",
    # A new source still follows main. One that exists keeps its branch, where it used to deploy main unasked.
    "swarmctl git follow --branch: without it, it was main",
}


@releases.each()
class VersionSkew(ReleaseCase):
    budget_seconds, maxDiff = 60, None

    def run_commands(self, programs: Path, commands: list[tuple[str, str]]) -> None:
        stack = self.write("stack.yml", STACK)
        for command, expected in commands:
            result = self.on("n1", programs.resolve() / "swarmctl", *command.format(stack=stack).split())
            self.assertIn(expected, result.output, command)

    def test_everyday_commands_work_with_older_daemons_and_clients(self) -> None:
        # The first release has no plain containers, and its swarmctl no `ps`.
        is_first = self.version == "0.1.0"
        self.run_commands(self.programs, CLUSTER + LISTS + ([] if is_first else CONTAINERS) + REMOVALS)
        self.upgrade("n1")
        self.run_commands(self.old, CLUSTER + ([] if is_first else LISTS + CONTAINERS) + REMOVALS)

    def test_no_command_alias_option_or_value_is_gone_and_none_became_required(self) -> None:
        for program in ("swarmctl", "swarmd"):
            with self.subTest(program):
                old, new = command_line(self.old / program), command_line(self.programs / program)
                self.assertTrue(old["subcommands"])
                self.assertEqual([usage for usage in lost_usages(old, new) if usage not in CORRECTED], [])
