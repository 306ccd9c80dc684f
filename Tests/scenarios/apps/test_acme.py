"""Certificates of the front door, with Pebble as the authority and BIND as the nodes' resolver.

All hosts are below `.test`, for which the default authority is never asked.
"""


from acme import ACMECase

from harness import eventually, slow, wait_for

# Takes the alias's target for `plain`. Maps the other names itself, and fails or does nothing for their targets.
CHOOSY_PRELUDE = """
echo "$1 $2" >>calls
case $2 in
    strict.*) exit 1 ;;
    silent.*) exit 0 ;;
    _acme*) set -- "$1" "$(echo "$2" | cut -d. -f2).proofs.lab.test." "$3" ;;
esac
"""


class CertificateOrders(ACMECase):
    managers, workers, budget_seconds = 1, 1, 60

    def test_only_a_name_that_leads_here_is_ordered(self) -> None:
        self.start_authority()
        self.serve("shop.lab.test,nowhere.lab.test")
        self.await_served("shop.lab.test")
        eventually(lambda: self.assertIn("nowhere.lab.test does not resolve", self.swarmctl("http", "ls").output))
        self.swarmctl("service", "rm", "web")
        self.serve("shop.lab.test")
        self.await_served("shop.lab.test")
        self.assertEqual(self.logged("Added order"), 1)


@slow
class CertificateFaults(ACMECase):
    managers, budget_seconds = 3, 500

    def test_wildcards_and_internal_hosts_are_proved_by_updates(self) -> None:
        self.start_authority()
        self.swarmctl("http", "set", "--dns-server", f"{self.name_server}:53", "--dns-key-file", "tsig")
        self.serve("*.inner.lab.test,inner.lab.test")
        self.await_served("any.inner.lab.test")
        self.await_served("inner.lab.test")
        self.assertEqual(self.records("TXT", "_acme-challenge.inner.lab.test"), "")

    def test_a_hook_gets_the_name_that_it_understands(self) -> None:
        self.start_authority()
        self.use_hook(CHOOSY_PRELUDE)
        self.serve("*.plain.lab.test,*.strict.lab.test,*.silent.lab.test")
        for name in ("plain", "strict", "silent"):
            self.await_served(f"any.{name}.lab.test")
            self.assertEqual(self.records("TXT", f"{name}.proofs.lab.test"), "")
        self.swarmctl("http", "set", "--dns-hook-cname=ignore")
        self.addCleanup(self.swarmctl, "http", "set", "--dns-hook-cname=auto")
        self.serve("*.told.lab.test", "told")
        self.await_served("any.told.lab.test")
        calls = (self.folder / "calls").read_text()
        self.assertNotIn("_acme-challenge.plain", calls)
        self.assertNotIn("told.proofs", calls)
        self.assertEqual(self.logged("Added order"), 4)

    def test_a_certificate_is_renewed_before_it_expires(self) -> None:
        self.start_authority(valid_seconds=40)
        self.serve("shop.lab.test")
        self.await_served("shop.lab.test")
        first = self.chain("shop.lab.test", "n2")
        wait_for("the next certificate is served", lambda: self.chain("shop.lab.test", "n2") != first, seconds=40)
        self.assertEqual(self.logged("Issued certificate"), 2)

    def test_a_change_of_leader_causes_no_second_certificate(self) -> None:
        """The hook holds the leader before the challenge or the finalization. Every third kill races the download."""
        self.start_authority()
        self.use_hook()
        held = self.folder / "held"
        for number in range(1, 21):
            leader, verb = self.await_leader_seen_by(self.nodes), ("present", "cleanup", "")[number % 3]
            if verb:
                self.write(f"hold-{verb}", "")
            self.serve(f"*.r{number}.lab.test")
            if verb:
                wait_for("the hook holds the order", held.exists)
                held.unlink()
            else:
                wait_for("the name is proved", lambda number=number: self.logged("set VALID") >= number)
            self.kill(leader)
            self.await_leader_in([node for node in self.nodes if node != leader])
            self.start(leader)
            self.await_served(f"any.r{number}.lab.test")
            self.assertEqual((self.logged("Added order"), self.logged("Issued certificate")), (number, number))
            self.assertEqual(self.records("TXT", f"_acme-challenge.r{number}.lab.test"), "")
            self.await_manager(leader)
            self.swarmctl("service", "rm", "web")
