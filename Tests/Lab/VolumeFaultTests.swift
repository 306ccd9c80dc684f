import Foundation
import Testing

@Suite(.serialized, .lab("move-faults", number: 63, managers: 1, workers: 1)) struct MoveFaultTests {
    @Test func aMoveWaitsForRoomOnItsTargetBeforeAndDuringTheCopy() throws {
        let lab = try #require(Lab.current)
        let filler = "\(Lab.volumesFolder)/.filler"
        try lab.limitVolumes(of: "n2", toMegabytes: 64)
        let stack = try CountingStack("full", on: "n1")
        let sum = try stack.shell(on: "n1", "head -c 36000000 /dev/urandom >file; md5sum file")
        let first = try #require(try stack.task())

        try lab.script("n2", "fallocate -l 50M \(filler)")
        try lab.on("n1", "volume", "move", "--detach", "--bwlimit", "2M", stack.volume, "n2")
        try lab.awaitVolumeList(with: "its move to n2 waits: cannot copy")
        #expect(try lab.on("n1", "volume", "ls", "--cluster").contains("its disk has room for 10 MiB"))
        #expect(try stack.volumes(on: "n2").isEmpty)

        try lab.script("n2", "rm \(filler)")
        try lab.waitUntil("the copy has begun", seconds: 60) {
            Int(try lab.script("n2", "du -m \(Lab.data(stack.volume))/file | cut -f 1")) ?? 0 >= 2
        }
        #expect(try lab.refusal("n2", "cat /dev/zero >\(filler)").contains("No space left"))
        let list = try lab.awaitVolumeList(with: "cannot write", "its disk has room for 0 MiB")
        #expect(list.contains("swarmctl system df"), "\(list)")
        #expect(!list.contains(" 0B left"), "the source stops at the target's error: \(list)")
        #expect(try stack.task()?.id == first.id)
        try stack.awaitWriting(on: "n1")

        let written = try stack.rows(on: "n1").count
        try lab.script("n2", "rm \(filler)")
        try stack.awaitWriting(on: "n2", seconds: 90)
        #expect(try stack.shell(on: "n2", "md5sum file") == sum)
        try stack.expectRows(on: "n2", atLeast: written)
    }
}

/// Each test continues with the state of the one before. The volume `data` does not fit twice on its disk, so its
/// backups read it in place.
@Suite(
    .serialized, .enabled(if: ClientTests.isHere("restic"), "needs restic: apt install restic"),
    .lab("backup-faults", number: 64, managers: 1, workers: 1))
struct BackupFaultTests {
    private let lab: Lab
    /// A small disk that only n1 has.
    private var repository: String { "\(lab.folder)/small" }
    private var restic: String { "RESTIC_PASSWORD=password restic --no-cache -r \(repository)" }

    init() throws { lab = try #require(Lab.current) }

    private func mount(freeze: String) -> String {
        "src=data,dst=/data,volume-label=swarm.backup=\(repository),volume-label=swarm.backup.freeze=\(freeze)"
    }

    private func kinds() throws -> [String] {
        try lab.on("n1", "volume", "ls", "--backups", "--format", "{{.Kind}}").split(separator: "\n").map(String.init)
    }

    private func awaitWriting(seconds: Double = 30) throws {
        let count = "wc -l <\(Lab.data("data"))/rows"
        let before = try lab.script("n1", count)
        try lab.waitUntil("the task writes", seconds: seconds) { try lab.script("n1", count) != before }
    }

    @Test func aFullRepositoryIsReportedAndTheBackupIsRetried() throws {
        try lab.limitVolumes(of: "n1", toMegabytes: 48)
        try lab.script(
            "n1",
            """
            mkdir \(repository); mount -t tmpfs -o size=4m tmpfs \(repository)
            RESTIC_PASSWORD=password swarmctl volume repository add \(repository)
            swarmctl volume create data; head -c 20000000 /dev/urandom >\(Lab.data("data"))/file
            swarmctl service create --quiet --no-resolve-image --init --name db --constraint node.hostname==n1 \
                --mount \(mount(freeze: "60s")) box:1 sh -c 'while :; do echo row >>/data/rows; sleep 0.1; done'
            """)
        try lab.awaitVolumeList(with: "its backup fails: a disk is full, of the repository \(repository)")
        #expect(try kinds().isEmpty)
        try awaitWriting()
        try lab.script("n1", "mount -o remount,size=100m \(repository)")
        try lab.waitUntil("the backup is made", seconds: 90) {
            try !lab.on("n1", "volume", "ls", "--cluster").contains("its backup fails")
        }
        #expect(try kinds() == ["scheduled"], "the second pass has replaced the live first one")
        let file = try lab.script("n1", "\(restic) check --read-data >&2; \(restic) dump latest _data/file | md5sum")
        #expect(try lab.script("n1", "md5sum <\(Lab.data("data"))/file") == file)
    }

    @Test func aVolumeThatDoesNotFitTwiceIsReadInPlace() throws {
        #expect(try !lab.on("n1", "volume", "backup", "data").contains("live"))
        #expect(try kinds() == ["scheduled", "manual"])
        #expect(try lab.script("n1", "\(restic) snapshots latest").contains(Lab.data("data")))
        try awaitWriting()
    }

    @Test func aStaleLockIsRemoved() throws {
        let locks = "ls \(repository)/locks | grep -v tmp"
        try lab.script(
            "n1",
            """
            \(restic) check --read-data >/dev/null &
            until \(locks); do sleep 0.01; done; kill -9 $!; wait
            """)
        #expect(try lab.refusal("n1", "\(restic) list snapshots").contains("already locked exclusively"))
        try lab.on("n1", "volume", "backup", "data")
        #expect(try lab.script("n1", "ls \(repository)/locks").isEmpty)
    }

    @Test func containersAreThawedIfTheDaemonIsKilledDuringAFreeze() throws {
        // Stopping restic's second pass prolongs the freeze.
        try lab.script(
            "n1",
            """
            swarmctl volume backup data >/dev/null 2>&1 &
            until [ -s \(Lab.volumesFolder)/.frozen ] && pid=$(pgrep -f '^[^ ]*restic backup '); do sleep 0.01; done
            kill -STOP $pid
            """)
        // The API shows only users' pauses, so ask the kernel. swarmd prefers cgroup v2, also on hybrid machines.
        let state = try lab.script(
            "n1",
            """
            groups=/proc/$(swarmctl inspect --format '{{.State.Pid}}' $(swarmctl ps --quiet))/cgroup
            unified=$(sed -n 's/^0:://p' $groups)/cgroup.freeze
            cat /sys/fs/cgroup/unified$unified || cat /sys/fs/cgroup$unified ||
                cat /sys/fs/cgroup/freezer$(sed -n 's/.*:freezer://p' $groups)/freezer.state
            """)
        try #require(["FROZEN", "1"].contains(state))
        try lab.lab("kill", "n1")
        let thawing = Result { try awaitWriting(seconds: 10) }
        try lab.lab("start", "n1")
        try lab.awaitVolumeList(with: "db.1")
        try thawing.get()
        #expect(try !lab.on("n1", "volume", "backup", "data").contains("live"))
    }

    @Test func anExceededFreezeLimitLeavesALiveBackupAndSaysWhatToDo() throws {
        try lab.on(
            "n1", "service", "update", "--quiet", "--no-resolve-image", "--mount-add", mount(freeze: "1ms"), "db")
        let before = try kinds()
        let said = try lab.script("n1", "swarmctl volume backup data 2>&1")
        #expect(said.contains("could not be read within a freeze of 1 ms: set `before`"), "\(said)")
        #expect(try kinds() == before + ["manual, live"])
        try awaitWriting()
    }

    @Test func aLostNodesVolumeIsRestoredElsewhereAndKeptAsideAtItsReturn() throws {
        let shared = "\(lab.folder)/shared"
        try lab.script(
            "n1",
            """
            RESTIC_PASSWORD=password swarmctl volume repository add \(shared)
            swarmctl node update --availability pause n1
            swarmctl service create --quiet --no-resolve-image --init --name far --mount src=far,dst=/data box:1 sleep 1000
            swarmctl node update --availability active n1
            """)
        try lab.script("n2", "echo saved >\(Lab.data("far"))/mark")
        try lab.awaitVolumeList(with: "far.1")
        try lab.on("n1", "volume", "backup", "far", "--to", shared)
        try lab.script("n2", "echo later >\(Lab.data("far"))/mark")

        try lab.lab("partition", "n2")
        try lab.waitUntil("n2 is down", seconds: 60) { try lab.on("n1", "node", "ls").contains("Down") }
        let said = try lab.script("n1", "swarmctl volume restore far --from \(shared) 2>&1")
        #expect(said.contains("n2 is down: its tasks continue on n1 with this backup"), "\(said)")
        try lab.waitUntil("the task runs on n1") { try lab.tasks(of: "far").first(where: \.isRunning)?.node == "n1" }
        #expect(try lab.script("n1", "cat \(Lab.data("far"))/mark") == "saved")

        try lab.lab("heal")
        try lab.waitUntil("n2 keeps its volume aside", seconds: 60) {
            try lab.on("n2", "volume", "ls", "--quiet").hasPrefix("far-aside-")
        }
        #expect(try lab.script("n2", "cat \(Lab.data("far-aside-*"))/mark") == "later")
        #expect(try lab.on("n2", "ps", "--quiet").isEmpty)
    }
}
