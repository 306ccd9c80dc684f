"""`volume files` and `volume cp`, with the data on a worker."""

import contextlib
import filecmp
import json
import os
import time
from pathlib import Path

from harness import IMAGE, eventually, slow
from harness.case import Result
from harness.volumes import VolumeCase, data_of, needs_restic

UPLOADS = data_of("shop_uploads")
ODD_NAME = "<img src=x onerror=alert(1)>\nsecond line & 100%"
SWAPPER = """
cd /uploads
while [ ! -e stop ]; do mv swap held; ln -s {outside} swap; usleep 3000; rm swap; mv held swap; usleep 3000; done
"""


def service(*volumes: object) -> dict[str, object]:
    deploy = {"placement": {"constraints": ["node.hostname==n2"]}, "update_config": {"monitor": "100ms"}}
    return {"image": IMAGE, "init": True, "command": "sleep 999", "volumes": volumes, "deploy": deploy}


def megabytes(pid: int) -> int:
    """A process's memory without mapped files; 0 once it has ended."""
    with contextlib.suppress(OSError):
        for line in Path(f"/proc/{pid}/status").read_text().splitlines():
            if line.startswith("RssAnon"):
                return int(line.split()[1]) // 1024
    return 0


def family(pid: int) -> list[int]:
    """A process and its descendants."""
    children: list[str] = []
    with contextlib.suppress(OSError):
        for path in Path(f"/proc/{pid}/task").glob("*/children"):
            children += path.read_text().split()
    return [pid, *(member for child in children for member in family(int(child)))]


class FilesCase(VolumeCase):
    def volume(self, *words: object, user: str = "", **options: object) -> Result:
        if not user:
            return self.swarmctl("volume", *words, **options)
        return self.on("outside", *self.command_of(user, "swarmctl", "volume", *words), **options)


class VolumeFiles(FilesCase):
    managers, workers, budget_seconds, is_story = 1, 1, 90, True

    def names(self, *words: object, user: str = "") -> list[str]:
        return self.volume("files", "--quiet", *words, user=user).text.splitlines()

    def in_uploads(self, script: str) -> str:
        return self.script("n2", f"cd {UPLOADS}\n{script}")

    def test_a_file_and_a_folder_go_to_a_worker_and_back(self) -> None:
        self.limit_volumes("n2", 32)
        self.bed.enrol("ann", "--deploy", "shop")
        self.bed.enrol("val", "--view", "shop")
        part = {"type": "volume", "source": "part", "target": "/part", "volume": {"subpath": "own"}}
        conf = part | {"target": "/app.conf", "volume": {"subpath": "app.conf"}}
        self.swarmctl("volume", "create", "shop_part", node="n2")
        fill = "mkdir own; echo theirs | tee app.conf >other; ln -s ../other own/up"
        self.script("n2", f"cd {data_of('shop_part')}; {fill}")
        file = {
            "services": {
                "web": service("uploads:/uploads", "read:/read:ro", part, conf),
                "db": service("db:/var/lib/mysql"),
            },
            "volumes": {"uploads": {}, "read": {}, "part": {}, "db": {}},
        }
        path = self.write("shop.yml", file)
        deploy = ("stack", "deploy", "--resolve-image=never", "--quiet", "-c", path, "shop")
        self.on("outside", *self.command_of("ann", "swarmctl", *deploy))
        self.in_uploads("chown 70:71 .")

        self.write("dump.sql", "rows\n")
        self.write(f"2027/{ODD_NAME}", "odd")
        self.write("2027/inner/logo.png", "logo")
        self.volume("cp", "dump.sql", "shop_uploads:/")
        self.volume("cp", "2027", "shop_uploads:/")
        self.assertEqual(self.in_uploads("stat -c %u:%g dump.sql 2027/inner/logo.png").split(), ["70:71"] * 2)
        self.assertEqual(self.names("shop_uploads"), ["2027", "dump.sql"])
        self.assertEqual(len(self.names("shop_uploads:/2027")), 2)
        self.assertEqual(self.volume("cp", f"shop_uploads:/2027/{ODD_NAME}", "-").stdout, "odd")
        self.volume("cp", "shop_uploads:/2027", "back")
        self.execute("diff", "-r", "2027", "back")

        self.volume("cp", "dump.sql", "shop_uploads:/new/inner/")
        self.assertEqual(self.in_uploads("stat -c %u:%g new new/inner/dump.sql; rm -r new").split(), ["70:71"] * 2)
        self.fails_with("is a file", self.volume, "cp", "dump.sql", "shop_uploads:/dump.sql/")
        self.fails_with("a file's name", self.volume, "cp", "-", "shop_uploads:/new/", input="rows")
        self.volume("cp", self.folder / "dump.sql", "shop_part:/own/new/", user="ann")
        self.script("n2", f"rm -r {data_of('shop_part')}/own/new")

    def test_no_path_leads_out(self) -> None:
        outside = self.write("outside/key", "secret").parent
        self.in_uploads(f"ln -s {outside} absolute; ln -s ../../shop_part/_data relative; mknod null c 1 3")
        for path in ("absolute/key", "relative/other", "../../shop_part/_data/other"):
            self.fails_with("no such file", self.volume, "cp", f"shop_uploads:/{path}", "-")
            self.fails_with("no such file", self.volume, "cp", "outside/key", f"shop_uploads:/{path}")
        self.fails_with("never opened", self.volume, "cp", "shop_uploads:/null", "-")
        self.in_uploads("rm absolute relative null; mkdir swap; echo own >swap/key")

        script = SWAPPER.format(outside=outside)
        swapper = self.spawn(self.command("swarmctl", "exec", "shop_web.1", "sh", "-c", script))
        self.write("planted", "x")
        answers: set[str] = set()
        deadline = time.monotonic() + 60
        rounds = 0
        while (rounds < 10 or len(answers) < 2) and time.monotonic() < deadline:
            answers.add(self.volume("cp", "shop_uploads:/swap/key", "-", must_succeed=False).text)
            self.volume("cp", "planted", "shop_uploads:/swap/planted", must_succeed=False)
            rounds += 1
        self.in_uploads("touch stop")
        swapper.wait()
        self.assertEqual(answers, {"own", ""})
        self.assertEqual(os.listdir(outside), ["key"])
        self.in_uploads("rm -r stop swap")

    def test_a_cut_upload_and_a_full_disk_leave_the_old_file(self) -> None:
        def used() -> int:
            return int(self.in_uploads("df -k --output=used . | tail -n 1"))

        before = used()
        upload = self.spawn(self.command("swarmctl", "volume", "cp", "-", "shop_uploads:/dump.sql"))
        assert upload.stdin
        upload.stdin.write(bytes(8 << 20))
        upload.stdin.flush()
        self.until("the node has a part of the upload", lambda: used() > before + 2048)
        upload.kill()
        self.until("the node has dropped it", lambda: used() < before + 1024)

        os.truncate(self.write("large/file", ""), 40 << 20)
        self.fails_with("the disk has", self.volume, "cp", "large/file", "shop_uploads:/dump.sql")
        self.fails_with("the disk is full", self.volume, "cp", "large", "shop_uploads:/")
        self.fails_with("the disk is full", self.volume, "cp", "-", "shop_uploads:/dump.sql", input="x" * (40 << 20))
        self.assertEqual(self.in_uploads("ls -A; cat dump.sql").split(), ["2027", "dump.sql", "rows"])

    def test_each_role_gets_its_files(self) -> None:
        note = self.write("note", "by ann")
        self.volume("cp", note, "shop_uploads:/", user="ann")
        self.assertEqual(self.volume("cp", "shop_uploads:/note", "-", user="ann").text, "by ann")
        self.fails_with("is refused to val", self.volume, "files", "shop_uploads", user="val")
        self.fails_with("read-only", self.volume, "cp", note, "shop_read:/", user="ann")
        self.volume("cp", note, "shop_read:/")
        self.assertEqual(self.names("shop_part", user="ann"), ["up"])
        self.fails_with("mount only /app.conf and /own", self.volume, "cp", "shop_part:/other", "-", user="ann")
        self.fails_with("no such file", self.volume, "cp", "shop_part:/own/up", "-", user="ann")
        self.volume("cp", "-", "shop_part:/app.conf", input="edited")
        self.assertEqual(self.swarmctl("exec", "shop_web.1", "cat", "/app.conf").text, "edited")
        self.fails_with("running database, shop_db", self.volume, "cp", note, "shop_db:/", input="")
        self.volume("cp", "--force", note, "shop_db:/")
        for action in ("upload", "download"):
            line = rf"ann .*file {action} +shop_uploads.*/note on n2"
            eventually(lambda line=line: self.assertRegex(self.swarmctl("audit").text, line))

    @needs_restic
    def test_one_folder_comes_back_from_a_backup(self) -> None:
        self.swarmctl("volume", "repository", "add", self.bed.work / "repository")
        self.swarmctl("volume", "backup", "shop_uploads")
        self.in_uploads("rm 2027/inner/logo.png; echo today >2027/new")
        latest = ("--backup", "latest")
        self.assertEqual(self.names(*latest, "shop_uploads:/2027/inner", user="ann"), ["logo.png"])
        self.fails_with("an older backup", self.volume, "files", *latest, "shop_uploads:/2027/new")
        self.fails_with("VOLUME:/PATH", self.volume, "files", "shop_uploads/2027")
        self.volume("cp", *latest, "shop_uploads:/2027/inner/logo.png", ".")
        self.assertEqual((self.folder / "logo.png").read_text(), "logo")
        printed = self.volume("cp", *latest, "shop_uploads:/2027", "shop_uploads:/", user="ann").text
        kept = printed.split("kept as shop_uploads:/")[1]
        found = self.in_uploads(f"cat {kept}/new 2027/'<'*; echo; stat -c %u:%g 2027 2027/inner/logo.png")
        self.assertEqual(found.split(), ["today", "odd", "70:71", "70:71"])

    def test_a_stopped_stack_keeps_its_volumes_and_bound_folders(self) -> None:
        bound = self.write("bound/settings", "old").parent
        self.deploy({"services": {"web": service(f"{bound}:/bound")}}, "--quiet")
        for stack in ("shop", self.name):
            self.swarmctl("stack", "stop", stack)
        self.becomes(lambda: self.containers("n2"), [])
        self.assertEqual(self.names("shop_db", user="ann"), ["note"])
        self.volume("cp", "-", f"{bound}:/settings", input="new")
        self.assertEqual((bound / "settings").read_text(), "new")
        self.fails_with("that you may open", self.volume, "files", bound, user="ann")

        node = self.swarmctl("node", "inspect", "--format", "{{.ID}}", "n2").text
        self.bed.call("POST", f"/nodes/{node}/files/folder?name={bound}&path=/made")
        self.bed.call("POST", f"/nodes/{node}/files/rename?name={bound}&path=/settings&to=/made/moved")
        self.assertEqual(os.listdir(bound / "made"), ["moved"])
        self.bed.call("DELETE", f"/nodes/{node}/files?name={bound}&path=/made")
        self.assertEqual(os.listdir(bound), [])


@slow
class LargeVolumeFiles(FilesCase):
    """Compares with `swarmctl cp`, both as a user by TLS. FILE_MEGABYTES sets the size."""

    managers, workers, budget_seconds = 1, 1, 400

    def measure(self, *words: object) -> tuple[float, list[int]]:
        """The seconds of a command, the megabytes of its client, and the growth of the manager and the worker."""
        daemons = [self.lab.daemon(node) for node in self.nodes]
        before = [0, *map(megabytes, daemons)]
        start, peaks = time.monotonic(), before
        outside = [self.lab.swarmctl, "lab", "exec", "--dir", self.lab.folder, "outside", "--"]
        process = self.spawn([*outside, *self.command_of("ada", "swarmctl", *words)], stderr=None)
        while process.poll() is None:
            now = [max(map(megabytes, family(process.pid))), *map(megabytes, daemons)]
            peaks = list(map(max, peaks, now))
            time.sleep(0.05)
        self.assertEqual(process.returncode, 0)
        self.assertGreater(min(peaks), 0, "a process was not measured")
        return round(time.monotonic() - start, 1), [peak - first for peak, first in zip(peaks, before, strict=True)]

    def test_large_files_stream_and_a_large_folder_is_paged(self) -> None:
        self.bed.enrol("ada", "--admin")
        self.deploy({"services": {"web": service("uploads:/uploads")}, "volumes": {"uploads": {}}}, stack="shop")
        original, copy = self.folder / "original", self.folder / "copy"
        with original.open("wb") as file:
            for _ in range(int(os.environ.get("FILE_MEGABYTES", "2000"))):
                file.write(os.urandom(1000) * 1000)
        results = {}
        for command, remote in ((("cp",), "shop_web.1:/uploads/large"), (("volume", "cp"), "shop_uploads:/large")):
            os.sync()
            up = self.measure(*command, original, remote)
            os.sync()
            results[" ".join(command)] = (up, self.measure(*command, remote, copy))
            self.assertTrue(filecmp.cmp(original, copy, shallow=False))
            copy.unlink()
            self.script("n2", f"rm {UPLOADS}/large")

        self.script("n2", f"cd {UPLOADS}; seq 100000 | xargs touch")
        node = self.swarmctl("node", "inspect", "--format", "{{.ID}}", "n2").text
        start = time.monotonic()
        page = self.bed.get(f"/nodes/{node}/files", name="shop_uploads")
        seconds = time.monotonic() - start
        self.figures = f"seconds and MB, up and down: {json.dumps(results)}; first page: {seconds:.2f} s"
        self.assertEqual((page["Total"], len(page["Entries"])), (100000, 500))
        self.assertLess(seconds, 1, self.figures)
        for (usual, _), (own, growth) in zip(results["cp"], results["volume cp"], strict=True):
            self.assertLess(own, 2 * usual, self.figures)
            self.assertLess(max(growth), 50, self.figures)
