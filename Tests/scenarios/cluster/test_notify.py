"""Receivers get one message when a problem lasts and one when it ends, and their addresses stay secret."""

import base64
import json

from notify import BROKEN, WEB, NotifyCase

from harness import eventually, slow
from harness.receiver import SECRET, SILENCE, Receivers


class Notifications(NotifyCase):
    at_once, budget_seconds = 4, 40

    def test_each_format_gets_the_beginning_and_the_end(self) -> None:
        hooks = [self.add(name, "--format", name) for name in ("json", "slack", "discord", "ntfy")]
        check = {"test": "echo hunter2; exit 1", "interval": "0.2s", "retries": 1}
        problem = self.break_service(BROKEN | WEB | {"healthcheck": check})
        self.becomes(lambda: [len(hook.accepted(self.name)) for hook in hooks], [1] * 4)
        self.assertIn("hunter2", self.status())
        plain, slack, discord, ntfy = (hook.accepted(self.name)[0] for hook in hooks)
        for text in (plain.json["Text"], slack.json["text"], discord.json["content"], ntfy.text):
            self.assertIn(f"FAILURE: Service {self.name}_web has 0 of 1 replicas", text)
            self.assertIn(f"swarmctl service logs --tail 20 {self.name}_web", text)
        self.assertNotIn("hunter2", plain.text)
        self.assertIs(slack.json["mrkdwn"], False)
        self.assertEqual((discord.json["allowed_mentions"], discord.query), ({"parse": []}, "wait=true"))
        self.assertRegex(discord.headers["User-Agent"], r"^DiscordBot \(https://\S+, [\d.]+\)$")
        self.assertEqual([request.headers.get_all("User-Agent") for request in (plain, slack, ntfy)], [["swarm"]] * 3)
        self.assertEqual((ntfy.headers["Title"][:8], ntfy.headers["Priority"]), ("FAILURE:", "high"))
        self.deploy({"services": {"web": WEB}})
        self.becomes(lambda: [len(hook.accepted(f"RESOLVED: Service {self.name}")) for hook in hooks], [1] * 4)
        self.assertEqual(hooks[0].events(self.name), [f"problem {problem}", f"resolved {problem}"])

    def test_a_limited_receiver_is_listed_and_catches_up(self) -> None:
        hook = self.add("busy", status=429)
        hook.headers = {"Retry-After": "3.5"}
        problem = self.break_service()
        eventually(lambda: self.assertRegex(self.swarmctl("notify", "ls").stdout, "busy .* failing: it answers 429"))
        self.assertIn("Receiver busy does not get", self.status())
        hook.status = 200
        self.becomes(lambda: hook.events(self.name), [f"problem {problem}"])
        self.assertGreaterEqual(hook.requests[2].time - hook.requests[1].time, 3.5)
        eventually(lambda: self.assertNotIn("Receiver busy", self.status()))

    def test_addresses_and_tokens_stay_secret(self) -> None:
        # The first user starts the audit log.
        self.swarmctl("user", "add", "ann", "--view", "shop")
        hook, elsewhere = self.add("ops", "--token-stdin", input=f"tk_{SECRET}\n"), self.server.hook("elsewhere")
        self.swarmctl("notify", "test", "ops")
        self.assertEqual(hook.accepted("TEST")[-1].headers["Authorization"], f"Bearer tk_{SECRET}")
        seen = self.swarmctl("notify", "add", "ops", "-", input=hook.url.replace("//", "//ann:p%40ss@")).output
        self.assertIn("Replaced ops, which gets messages in the format json", seen)
        self.swarmctl("notify", "test", "ops")
        account = base64.b64encode(b"ann:p@ss").decode()
        self.assertEqual(hook.accepted("TEST")[-1].headers["Authorization"], f"Basic {account}")
        hook.status, hook.headers = 307, {"Location": elsewhere.url}
        for words, expected in [
            (("test", "ops"), "307"),
            (("test", "nobody"), "no receiver is named nobody"),
            (("rm", hook.url), "not the name"),
            (("add", hook.url, "ops"), "name"),
            (("add", "ops", hook.url.removeprefix("http://")), "https://"),
            (("add", "ops", hook.url, "--format", "mail"), "json, slack"),
            (("add", "ops", hook.url, "--ping", "1s"), "10s"),
        ]:
            result = self.swarmctl("notify", *words, must_succeed=False)
            self.assertEqual((result.status, expected in result.stderr), (1, True), result.output)
            seen += result.output
        seen += "".join(self.swarmctl(*words.split()).output for words in ("notify ls", "audit", "info"))
        seen += json.dumps([self.bed.get(path) for path in ("/swarm", "/receivers")]) + self.status() + self.logs()
        self.assertRegex(seen, "ann(.|\n)*notify add +ops")
        self.assertNotIn(SECRET, seen)
        self.assertEqual(elsewhere.requests, [])

    def test_only_a_test_shows_the_reason_for_a_refusal(self) -> None:
        hook = self.add("picky", "--token-stdin", status=403, input="tk_hunter2\n")
        for rest, hook.stalls in [("", False), (" more" * 4000, False), ("", True)]:
            hook.text = f"\n\x1b[2Jchannel_is_archived: {hook.url} with tk_hunter2{rest}"
            result = self.swarmctl("notify", "test", "picky", must_succeed=False)
            self.assertEqual(result.status, 1)
            self.assertIn("Its answer: ***  [2Jchannel_is_archived: *** with ***", result.stderr)
            self.assertLess(len(result.stderr), 500)
        self.assertNotIn("archived", json.dumps(self.receiver("picky")) + self.status() + self.logs())

    def test_pings_are_regular_and_empty(self) -> None:
        hook = self.add("alive", "--ping", "10s")
        self.becomes(lambda: len(hook.requests) >= 2, True)
        self.assertEqual({(request.method, request.text) for request in hook.requests}, {("GET", "")})
        self.assertGreater(hook.requests[1].time - hook.requests[0].time, 3)


@slow
class NotificationsOfOneManager(NotifyCase):
    budget_seconds = 200

    def test_a_crash_loop_is_logged_without_a_receiver(self) -> None:
        self.break_service(BROKEN | {"deploy": {"restart_policy": {"delay": "0.2s"}}})
        self.becomes(lambda: self.logs().count(f"service {self.name}_web is in a crash loop"), 1)
        self.swarmctl("stack", "rm", self.name)

    def test_a_slow_crash_loop_is_one_problem(self) -> None:
        hook = self.add("ops")
        problem = self.break_service(BROKEN | {"deploy": {"restart_policy": {"delay": "10s"}}})
        eventually(lambda: self.assertIn("keep ending", self.status()))
        # The loop is due before a later problem is.
        self.break_service(stack="later")
        self.becomes(lambda: len(hook.events("later")), 1)
        self.swarmctl("stack", "rm", self.name, "later")
        self.becomes(lambda: hook.events(self.name), [f"problem {problem}", f"resolved {problem}"])

    def test_a_silent_receiver_delays_no_other(self) -> None:
        silent, hook = self.add("mute", status=SILENCE), self.add("ops")
        problem = self.break_service()
        self.becomes(hook.events, [f"problem {problem}", "problem receiver-failing mute"])
        self.assertLess(hook.requests[0].time, silent.requests[0].time + 5)
        self.assertEqual(self.receiver("mute")["Fault"], "no answer within 10 s")
        self.swarmctl("stack", "rm", self.name)

    def test_https_needs_a_trusted_certificate_for_the_receivers_address(self) -> None:
        request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -days 2"
        hooks, trusted = {}, ""
        for name, address in [("good", self.host_address), ("unknown", self.host_address), ("misnamed", "192.0.2.1")]:
            names = ("-subj", f"/CN={name}", "-addext", f"subjectAltName=IP:{address}")
            certificate = self.execute("openssl", *request.split(), *names).stdout
            trusted += "" if name == "unknown" else certificate
            identity = self.write(name, certificate + (self.folder / "key").read_text())
            self.server = self.enterContext(Receivers(self.host_address, identity))
            hooks[name] = self.add(name)
        self.assertIn("TLS has failed", self.swarmctl("notify", "test", "good", must_succeed=False).stderr)
        self.on("n1", "mount", "--bind", self.write("trusted", trusted), "/etc/ssl/certs/ca-certificates.crt")
        self.swarmctl("notify", "test", "good")
        for name in ("unknown", "misnamed"):
            self.assertIn("TLS has failed", self.swarmctl("notify", "test", name, must_succeed=False).stderr)
            self.becomes(lambda name=name: hooks["good"].events(name), [f"problem receiver-failing {name}"])
            self.assertEqual(hooks[name].requests, [])

    def test_chats_that_imitate_slack_get_no_mention(self) -> None:
        slack, discord = self.add("slack", "--format=slack"), self.add("discord")
        self.swarmctl("notify", "add", "--format=discord", "discord", f"{discord.url}/slack?thread_id=7")
        folder = {"type": "bind", "source": "/missing/@everyone", "target": "/data", "read_only": True}
        self.break_service(BROKEN | {"volumes": [folder]})
        self.becomes(lambda: [len(hook.accepted(self.name)) for hook in (slack, discord)], [1, 1])
        self.assertIn("@\u200beveryone", slack.accepted(self.name)[0].json["text"])
        self.assertEqual(discord.requests[0].query, "thread_id=7&wait=true")
        self.swarmctl("stack", "rm", self.name)

    def test_a_restored_cluster_reports_only_the_end(self) -> None:
        hook, problem = self.add("ops"), self.break_service()
        self.becomes(lambda: "DeliveredAt" in self.receiver("ops"), True)
        self.swarmctl("backup", "--key-file", "key", "cluster.backup")
        self.swarmctl("leave", "--force")
        self.swarmctl("restore", "--key-file", "key", "--advertise-addr", self.bed.address("n1"), "cluster.backup")
        self.deploy({"services": {"web": WEB}})
        self.becomes(lambda: hook.events(self.name), [f"problem {problem}", f"resolved {problem}"])


@slow
class NotificationsAcrossLeaders(NotifyCase):
    managers, workers, heartbeat, budget_seconds = 3, 1, "2s", 120

    def test_a_lost_node_is_one_message_also_if_the_leader_is_cut_off(self) -> None:
        hook = self.add("ops")
        pinned = WEB | {"deploy": {"placement": {"constraints": ["node.hostname==n4"]}}}
        self.deploy({"services": {"db": pinned, "cache": pinned, "agent": WEB | {"deploy": {"mode": "global"}}}})
        self.bed.control("partition", "n4")
        expected = ["problem node-down n4"]
        self.becomes(lambda: "DeliveredAt" in self.receiver("ops"), True)
        self.assertEqual(hook.events(), expected)
        self.assertIn(f"- Service {self.name}_db has 0 of 1", hook.requests[0].text)
        self.kill("n4")
        self.bed.control("heal")
        leader = self.lab.leader()
        for action, event in [
            (("partition", leader), f"problem node-down {leader}"),
            (("heal",), f"resolved node-down {leader}"),
            (("start", "n4"), "resolved node-down n4"),
        ]:
            self.bed.control(*action)
            expected.append(event)
            self.becomes(hook.events, expected)

    def test_the_next_leader_sends_what_is_pending(self) -> None:
        hook, problem = self.add("ops", status=503), self.break_service()
        hook.headers = {"Retry-After": "600"}
        self.becomes(lambda: bool(hook.requests), True)
        leader = self.lab.leader()
        self.kill(leader)
        hook.status = 200
        self.becomes(lambda: hook.events(self.name), [f"problem {problem}"])
        self.start(leader)
        self.bed.wait_for_nodes()
