import Foundation
import Testing

/// The rows of the table in docs/cluster/recovery.md that wait for no timeout.
@Suite(.serialized, .lab("bad-day", number: 81, managers: 1, workers: 2)) struct BadDayTests {
    @Test func everyRowIsKnown() throws {
        #expect(try BadDay.table().map { $0[0] } == BadDay.Row.allCases.map(\.rawValue))
    }

    @Test func aTaskWaitsForItsDiskAndStartsEmptyOnlyIfAsked() throws {
        let day = try BadDay("bare")
        try day.write("second")
        try day.restart(after: "mv \(day.volume) ../unmounted")
        try day.follow(.diskUnmounted)
        try day.restart(after: "mv -T ../unmounted \(day.volume)")
        try day.expectStarts("n2 first", "n2 second")
        try day.restart(after: "rm -r \(day.volume)")
        try day.follow(.diskAlone)
        try day.expectStarts("n2 first", "n2 second", "empty")
        try day.remove()
    }

    @Test func aCopyReplacesALostDisk() throws {
        let day = try BadDay("copied", keys: "x-standby: 1s")
        try day.restart(after: "rm -r \(day.volume)")
        try day.follow(.diskWithCopy)
        try day.expectStarts("n2 first", "n3 first")
        try day.remove()
    }

    @Test func aRenamedVolumeKeepsItsData() throws {
        let day = try BadDay("renamed", isSticky: true)
        try day.write("second")
        let result = try day.deploy(volume: "rows")
        #expect((result.output + result.errors).contains("swarmctl volume use"))
        try day.follow(.renamed)
        try day.expectStarts("n2 first", "n2 second")
        #expect(try day.lab.script("n2", "cat \(Lab.data("renamed_rows"))/mark") == "second")
        try day.remove()
    }

    @Test(.enabled(if: ClientTests.isHere("restic"), "needs restic: apt install restic"))
    func backupsUndoAMistakeAndReplaceALostDisk() throws {
        let lab = try #require(Lab.current)
        try lab.on("n1", "volume", "repository", "add", "\(lab.folder)/repository")
        let day = try BadDay("saved", keys: "x-backup: {to: '\(lab.folder)/repository'}")
        try lab.waitUntil("the first backup is made", seconds: 60) {
            try lab.on("n1", "volume", "ls", "--backups").contains(day.volume)
        }
        try day.write("second")
        try lab.on("n1", "volume", "backup", day.volume)
        try day.write("mistake")
        try day.follow(.mistake)
        try day.expectStarts("n2 first", "n2 second")
        #expect(try lab.script("n2", "cat \(Lab.data("\(day.volume)-aside-*"))/mark") == "mistake")
        try day.write("third")
        try lab.on("n1", "volume", "backup", day.volume)
        try day.restart(after: "rm -r \(day.volume)*")
        try day.follow(.diskWithBackup)
        try day.expectStarts("n2 first", "n2 second", "third")
    }
}

/// The rows of the table in docs/cluster/recovery.md in which nodes are down.
@Suite(.serialized, .lab("lost-day", number: 82, managers: 1, workers: 2)) struct LostNodeDayTests {
    @Test func theCopyAndThenTheAsideVolumeContinue() throws {
        let day = try BadDay("twice", keys: "x-standby: 1s")
        try day.lab.crash("n2")
        try day.write("uncopied")
        try day.follow(.nodeLost)
        try day.expectStarts("n2 first", "n3 first")
        try day.lab.crash("n3")
        try day.lab.lab("start", "n2")
        try day.follow(.secondNodeLost)
        try day.expectStarts("n2 first", "n3 first", "n2 uncopied")
        try day.lab.lab("start", "n3")
        try day.remove()
    }

    @Test func aStaleCopyDoesNotTakeOverAfterAShutdown() throws {
        let day = try BadDay("orderly", keys: "x-standby: 1s")
        try day.lab.crash("n3")
        try day.write("uncopied")
        try day.lab.on("n2", "system", "stop")
        try day.lab.crash("n2")
        try day.lab.lab("start", "n3")
        try day.lab.waitUntil("the managers decide against the copy", seconds: 90) {
            try day.lab.on("n1", "volume", "ls", "--cluster", "--filter", "name=\(day.volume)").contains("--force")
        }
        try day.follow(.shutdown)
        try day.lab.lab("start", "n2")
        try day.expectStarts("n2 first", "n2 uncopied")
        try day.remove()
    }

    @Test func restoredManagersFindAMovedVolume() throws {
        let day = try BadDay("moved")
        let (lab, key, file) = (day.lab, "\(day.lab.folder)/key", "\(day.lab.folder)/cluster.backup")
        try lab.on("n1", "backup", "--key-file", key, file)
        try lab.on("n1", "volume", "move", day.volume, "n3")
        try day.expectStarts("n2 first", "n3 first")
        try day.write("second", on: "n3")
        try lab.crash("n1")
        try lab.script("n1", "find /var/lib/swarm -mindepth 1 -maxdepth 1 ! -name images -exec rm -rf {} +")
        try lab.lab("start", "n1")
        try lab.on("n1", "restore", "--key-file", key, "--advertise-addr", lab.address(of: "n1"), file)
        try day.expectStarts("n2 first", "n3 first", "n3 second")
        try day.follow(.managersRestored)
    }
}
