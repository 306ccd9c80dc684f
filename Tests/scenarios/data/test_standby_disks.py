"""Standby copies of large files on each file system, and moves off a full disk."""

import struct
import time
from pathlib import Path

from harness import IMAGE, PYTHON, LabCase, eventually, slow
from harness.disks import STATE, VOLUMES, replace_disk

SOURCE, COPY = "n2", "n3"
FILLER = f"{VOLUMES}/.filler"
PAGE, STRIDE = 8192, 7919
# Writes 1, 2, 3, … to scattered pages, in turns by a system call and through a mapping.
WRITER = f"""
import itertools, mmap, os, struct, time
table = os.open("/d/table", os.O_RDWR)
words = memoryview(mmap.mmap(table, 0)).cast("Q")
for number in itertools.count(1):
    offset = number * {STRIDE * PAGE} % words.nbytes
    if number % 2:
        os.pwrite(table, struct.pack("Q", number), offset)
    else:
        words[offset // 8] = number
    time.sleep(0.1)
"""


class DiskCase(LabCase):
    managers, workers = 1, 2

    def prepare(self, system: str, mebibytes: int, script: str, place: str = VOLUMES) -> None:
        """Gives SOURCE a new disk with a volume, in which the script runs."""
        replace_disk(self.lab, SOURCE, system, mebibytes, place)
        self.swarmctl("volume", "create", self.name, node=SOURCE)
        self.in_volume(script)
        self.becomes(lambda: SOURCE in self.listing(), True)

    def in_volume(self, script: str) -> None:
        self.on(SOURCE, "sh", "-c", f"cd {VOLUMES}/{self.name}/_data && {script}")

    def create(self, *command: str, has_standby: bool = True) -> None:
        self.swarmctl(
            "service", "create", "--detach", "--name", self.name, "--no-resolve-image", "--init",
            "--constraint", "node.role==worker", "--mount", "type=bind,src=/usr,dst=/usr,readonly",
            "--mount", f"src={self.name},dst=/d" + ",volume-label=swarm.standby=1s" * has_standby, IMAGE, *command,
        )
        self.addCleanup(self.remove)
        self.becomes(lambda: len(self.tasks(self.name)), 1)
        if has_standby:
            self.await_refreshes(1)

    def remove(self) -> None:
        self.swarmctl("service", "rm", self.name)
        self.becomes(lambda: self.bed.get("/containers/json", SOURCE), [])
        self.on(SOURCE, "rm", "-rf", FILLER, f"{VOLUMES}/{self.name}/_data/table")

    def listing(self) -> str:
        return self.swarmctl("volume", "ls", "--cluster", "--filter", f"name={self.name}").output

    def transfers(self) -> list[dict]:
        return [each for each in self.bed.get("/swarm/volumes")["Transfers"] if self.name in each["Volumes"]]

    def await_refreshes(self, count: int) -> None:
        def times() -> set[str]:
            return {each["DataTime"] for each in self.transfers() if each.get("DataTime")}

        for _ in range(count):
            before = times()
            self.becomes(lambda before=before: bool(times() - before), True, seconds=180)

    def copied_numbers(self) -> list[int]:
        """The number in each page of the copy. Fails if a refresh is applied meanwhile."""
        root = Path(self.lab.folder, COPY, "lib/volumes")
        state = (root / self.name / "copy").read_bytes()
        table = (root / self.name / "_data/table").read_bytes()
        self.assertEqual(self.execute("sh", "-c", f"ls {root}/.journal-*/commit", must_succeed=False).text, "")
        self.assertEqual((root / self.name / "copy").read_bytes(), state)
        return [number for (number,) in struct.iter_unpack(f"Q{PAGE - 8}x", table)]

    def check_large_file(self, system: str, first: str = "true") -> None:
        def read_bytes() -> int:
            return int(Path(f"/proc/{self.lab.daemon(SOURCE)}/io").read_text().split()[1])

        size = 64 << 20
        self.prepare(system, 512, f"{first} && head -c {size} /dev/zero >table")
        self.create(PYTHON, "-c", WRITER)
        reads, lasts = [], set()
        while len(lasts) < 4:
            before = read_bytes()
            self.await_refreshes(1)
            reads.append(read_bytes() - before)
            numbers = eventually(self.copied_numbers)
            expected = {number * STRIDE % len(numbers): number for number in range(1, max(numbers) + 1)}
            self.assertEqual({page: number for page, number in enumerate(numbers) if number}, expected)
            lasts.add(max(numbers))
        self.assertLess(sum(reads) / len(reads), size / 2, "refreshes read the whole file")

    def check_move(self, system: str, fill: str = "", place: str = VOLUMES, has_standby: bool = True) -> None:
        self.prepare(system, 40 if system in ("tmpfs", "ext4") and place == VOLUMES else 320, "echo first >rows", place)
        self.create("sleep", "9999", has_standby=has_standby)
        self.in_volume("echo last >>rows")
        self.fill(fill)
        self.move()
        self.assertEqual(self.swarmctl("exec", f"{self.name}.1", "cat", "/d/rows").text.split(), ["first", "last"])

    def fill(self, script: str = "") -> None:
        blocks = 'n=0; for size in 16M 1M 64K 4K; do while fallocate -l $size $((n += 1)); do :; done; done'
        self.on(SOURCE, "sh", "-c", f"mkdir {FILLER} && cd {FILLER} && {{ {script or blocks}; true; }}")

    def move(self) -> None:
        self.swarmctl("volume", "move", self.name, COPY)
        self.becomes(lambda: [task["NodeID"] for task in self.tasks(self.name)], [self.bed.get(f"/nodes/{COPY}")["ID"]])

    def await_release(self) -> None:
        self.becomes(lambda: [each for each in self.transfers() if each["Source"] == SOURCE], [])
        self.assertNotIn(f"{self.name}-aside", self.listing())


@slow
class StandbyDisks(DiskCase):
    def test_refreshes_on_xfs_read_only_changes_and_show_one_moment(self) -> None:
        self.check_large_file("xfs")

    def test_a_volume_leaves_a_full_disk(self) -> None:
        self.check_move("tmpfs")


@slow
class LargeFiles(DiskCase):
    budget_seconds = 200

    def test_btrfs(self) -> None:
        self.check_large_file("btrfs")

    def test_btrfs_without_copy_on_write(self) -> None:
        self.check_large_file("btrfs", "chattr +C .")

    def test_btrfs_with_compression(self) -> None:
        self.check_large_file("btrfs", "chattr +c .")

    def test_long_freezes_on_ext4_are_rare_and_reported(self) -> None:
        def problems() -> str:
            return self.swarmctl("status", "--all", must_succeed=False).output

        self.prepare("ext4", 1024, "fallocate -l 600M table")
        self.create(PYTHON, "-c", WRITER)
        self.becomes(lambda: "keep the volume on XFS or Btrfs" in problems(), True, seconds=180)
        self.await_refreshes(3)
        start, frozen = time.monotonic(), []
        marker = Path(f"/proc/{self.lab.daemon(SOURCE)}/root{VOLUMES}/.frozen")
        while time.monotonic() < start + 40:
            frozen.append(marker.exists())
            time.sleep(0.02)
        self.assertTrue(0 < sum(frozen) / len(frozen) < 0.2, f"frozen in {sum(frozen)} of {len(frozen)} samples")
        self.in_volume("touch rows && rm table")
        self.becomes(lambda: "freezes" in problems(), False, seconds=180)


@slow
class FullSources(DiskCase):
    budget_seconds = 250

    def test_ext4(self) -> None:
        self.check_move("ext4")
        self.await_release()

    def test_xfs(self) -> None:
        self.check_move("xfs")
        self.await_release()

    def test_btrfs(self) -> None:
        self.check_move("btrfs")
        self.await_release()

    def test_no_inodes(self) -> None:
        self.check_move("ext4", fill="seq 20000 | xargs touch 2>/dev/null")
        self.await_release()

    def test_no_standby_copy(self) -> None:
        self.check_move("tmpfs", has_standby=False)
        self.await_release()

    def test_more_changes_than_the_memory_holds(self) -> None:
        self.prepare("tmpfs", 160, "head -c 64M /dev/zero >table")
        rewrite = (
            "import itertools, os, time\nfile = os.open('/d/table', os.O_RDWR)\nfor n in itertools.count():\n"
            " for block in range(1024): os.pwrite(file, b'%9d' % n, block << 16)\n time.sleep(0.02)"
        )
        self.create(PYTHON, "-c", rewrite)
        self.fill()
        self.becomes(lambda: "is not refreshed" in self.listing(), True)
        self.move()


@slow
class FullNode(DiskCase):
    def test_the_disk_also_has_the_state_of_the_node(self) -> None:
        self.check_move("tmpfs", place=STATE)
        self.await_release()
