"""A standby copy follows its volume, and takes over from a node that is cut off."""

import re
import time

from harness import IMAGE, eventually
from harness.receiver import Hook, Receivers
from harness.volumes import CounterCase

# Longer than a lease lasts.
DOWNTIME_SECONDS = 20
TAKEOVER_SECONDS = 60


class StandbyCopies(CounterCase):
    managers, workers, budget_seconds = 1, 2, 200

    def service_ps(self, service: str) -> str:
        return self.swarmctl("service", "ps", "--no-trunc", service).stdout

    def test_the_copy_gets_the_image_and_a_second_writer_waits(self) -> None:
        # No registry listens there.
        image = "127.0.0.1:1/only:1"
        self.swarmctl("tag", IMAGE, image, node="n2")
        self.swarmctl("volume", "create", "only", node="n2")
        self.await_volume_list("only")
        create = ("service", "create", "--detach", "--no-resolve-image", "--init", "--constraint=node.role==worker")
        writer = ("--mount=src=only,dst=/d,volume-label=swarm.standby=1s", image, "sleep", "999")
        self.swarmctl(*create, "--name=first", *writer)
        eventually(lambda: self.assertIn("/only", self.swarmctl("images", node="n3").stdout))
        self.swarmctl(*create, "--name=second", *writer)
        eventually(lambda: self.assertIn("service first writes to only", self.service_ps("second")))
        self.swarmctl("service", "rm", "first")
        eventually(lambda: self.assertIn("second.1", self.swarmctl("ps", node="n2").stdout))
        self.swarmctl("service", "rm", "second")
        eventually(lambda: self.swarmctl("volume", "rm", "only", node="n2"))

    def check_lease_is_renewed_without_daemons(self) -> None:
        (container,) = self.containers("n2")
        for node, process in (("n2", "fence"), ("n3", "grantor")):
            eventually(lambda node=node, name=process: self.on(node, "test", "-e", f"/run/swarm/tasks-fence/{name}"))
        for node in self.nodes:
            self.kill(node)
        time.sleep(DOWNTIME_SECONDS)
        for node in ("n2", "n3", "n1"):
            self.start(node)
        written = len(self.rows("n2"))
        self.until("the copy follows again", lambda: len(self.rows("n3")) > written)
        self.assertEqual(self.containers("n2"), [container])

    def check_loss_is_told(self, hook: Hook) -> None:
        (moment,) = {task["Status"]["DataTime"][:19] for task in self.tasks(self.service)}
        told = f"Service {self.service} has gone on with a standby copy of {moment}Z"
        self.assertRegex(self.swarmctl("status", must_succeed=False).stdout, re.escape(told) + r".*\n.* on node n2")
        eventually(lambda: self.assertIn(told, self.swarmctl("status", "--since=1h", must_succeed=False).stdout))
        self.until("the receiver learns the moment", lambda: hook.accepted(told))

    def test_a_lost_nodes_task_continues_with_the_copy_and_its_own_data_is_kept_aside(self) -> None:
        keys = {
            "x-disconnect": {"replace-after": "31s"},
            "deploy": {"placement": {"constraints": ["node.role==worker"]}},
        }
        hook = self.enterContext(Receivers(self.host_address)).hook("losses")
        self.swarmctl("notify", "add", "losses", hook.url)
        self.start_counter("n2", keys, data={"x-standby": "1s"})
        written = len(self.rows("n2"))
        self.until("the copy follows", lambda: len(self.rows("n3")) > written + 200)
        # The rows arrive before the manager learns that the copy can take over.
        self.await_volume_list("standby on n3, as of")
        copied = len(self.rows("n3"))

        self.check_lease_is_renewed_without_daemons()

        self.bed.control("partition", "n2")
        self.until("the old task stops by itself", lambda: not self.containers("n2"), TAKEOVER_SECONDS)
        self.assertEqual(self.containers("n3"), [], "two tasks never run at once")
        data, log = len(self.rows("n3")), len(self.rows("n3", self.log))
        self.assertGreaterEqual(data, copied)
        self.assertIn(log, (data, data + 1), "both volumes show one moment")
        self.await_writing("n3", TAKEOVER_SECONDS)
        self.assert_no_gap("n3", data + 1)
        self.assertIn("continues with the data of", self.service_ps(self.service))

        lost = self.rows("n2")
        self.assertGreater(len(lost), data)
        self.bed.control("heal")
        self.until(
            "the old volumes are kept aside, and their node has the next copy",
            lambda: len(self.volumes("n2")) == 4 and self.rows("n2"),
        )
        (aside,) = (name for name in self.volumes("n2") if name.startswith(f"{self.data}-aside-"))
        self.assertEqual(self.rows("n2", aside), lost)
        self.assertEqual(self.task().node, "n3")
        self.check_loss_is_told(hook)

        # A drain uses the standby copy, and loses nothing.
        self.swarmctl("node", "update", "--availability=drain", "n3")
        self.await_writing("n2")
        self.assert_no_gap("n2", len(self.rows("n3")) + 1)
