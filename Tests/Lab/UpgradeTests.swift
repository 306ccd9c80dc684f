import Foundation
import Testing

/// Clusters of earlier commits, upgraded node by node to the current programs.
@Suite(.serialized, .enabled(if: getuid() == 0, "a lab needs root")) struct UpgradeTests {
    @Test(
        .enabled(if: !Release.early.isEmpty, "there are no programs of 0.1.0 or 0.2.0: make old-releases"),
        arguments: Release.early)
    func r20dAClusterIsUpgradedNodeByNodeAndNothingStops(release: Release) throws {
        let lab = try Lab(name: "upgrade", number: 40, managers: 3, workers: 1, release: try release.unpack())
        defer { try? lab.down() }
        try lab.importImage()
        try UpgradedCluster(lab, programs: try release.unpack()).upgradeAndCheck(from: release)
    }

    /// No command, alias, option or option value was removed, and nothing optional became required.
    @Test(
        .enabled(if: !Release.all.isEmpty, "there are no programs of earlier commits: make old-releases"),
        arguments: Release.all, ["swarmctl", "swarmd"])
    func theCommandLineIsBackwardCompatible(release: Release, program: String) throws {
        let old = try CommandLineHelp(of: "\(try release.unpack())/\(program)")
        let new = try CommandLineHelp(of: "\(Lab.programs)/\(program)")
        #expect(old.command.all.count > 1)
        #expect(old.command.missing(in: new.command).filter { !Self.corrected.contains($0) } == [])
    }

    /// Intentional differences, where the old behavior was wrong.
    private static let corrected = [
        // With the old default, a tag that was pushed again kept its old digest, unlike with Docker's client.
        "swarmctl stack deploy --resolve-image: without it, it was changed",
        // A new source still follows main. One that exists keeps its branch, where it used to deploy main unasked.
        "swarmctl git follow --branch: without it, it was main",
    ]
}

/// The same upgrade from 0.3.0 and later releases, with the features that they store in addition.
@Suite(.serialized, .enabled(if: getuid() == 0, "a lab needs root")) struct RecentUpgradeTests {
    @Test(
        .enabled(if: !Release.recent.isEmpty, "there are no programs of 0.3.0 or later: make old-releases"),
        arguments: Release.recent)
    func r20dAClusterIsUpgradedWithItsRoutesCopiesAndBackups(release: Release) throws {
        let lab = try Lab(name: "upgrade-recent", number: 43, managers: 3, workers: 1, release: try release.unpack())
        defer { try? lab.down() }
        try lab.importImage()
        let cluster = try UpgradedCluster(lab, programs: try release.unpack())
        try cluster.upgradeAndCheck(from: release, with: try StoredStack(in: cluster))
    }
}

/// The same upgrade from a version whose data path outlives `swarmd`: no connection loses its first packet.
@Suite(.serialized, .enabled(if: getuid() == 0, "a lab needs root")) struct ReplacementTests {
    @Test func r20dDaemonRestartsAndUpgradesLoseNoRequest() throws {
        let programs = try Release.copyOfToday()
        defer { try? FileManager.default.removeItem(atPath: programs) }
        let lab = try Lab(name: "replaced", number: 41, managers: 3, workers: 1, release: programs)
        defer { try? lab.down() }
        try lab.importImage()
        let cluster = try UpgradedCluster(lab, programs: programs)
        let stored = try cluster.stored()
        try cluster.losesDaemonsTenTimes()
        try cluster.upgradeAll(from: "a copy of today's programs")
        #expect(UpgradedCluster.holds(try cluster.stored(), stored))
    }
}

extension UpgradedCluster {
    /// Upgrades all nodes, and checks that the state, the API, the old `swarmctl` and an old backup still work.
    func upgradeAndCheck(from release: Release, with stack: StoredStack? = nil) throws {
        let (oldState, oldAnswers, oldBackup) = (try stored(), try answers(), try backUp())
        try upgradeAll(from: "\(release)")
        #expect(UpgradedCluster.holds(try stored(), oldState))
        #expect(UpgradedCluster.missing(oldAnswers, in: try answers()) == [])
        try stack?.checkAndRemove()
        try getsWhatWaited()
        try serveTheCommandsOfThen()
        try answersWithItsSecretAndConfig()
        try keepsOldNodesOutOnceTheyWouldMissSomething()
        try beginAgainFromTheBackup(on: "n4", oldBackup)
    }

    /// R12: in each round one node has no daemon for 2,000 requests, which is ten seconds.
    func losesDaemonsTenTimes() throws {
        // By default a node is down after 15 s and its tasks are replaced. On a busy machine, 2,000 requests take that
        // long.
        try setHeartbeat("15s")
        let tasks = try lastingTasks()
        let watch = try RequestWatch(lab, of: "web", port: 8040, from: "every")
        try lab.waitUntil("requests are answered") { try watch.answered() > 200 }
        for round in 0..<10 {
            let node = lab.nodes[round % lab.nodes.count]
            try lab.lab("kill", node)
            let answered = try watch.answered()
            try lab.waitUntil("2,000 requests are answered without the daemon of \(node)") {
                try watch.answered() > answered + 2000
            }
            try lab.lab("start", node)
            try lab.waitUntilReady("n1")
        }
        #expect(try lastingTasks() == tasks, "behind ten deaths")
        let reports = try watch.end()
        print("ten deaths: \(reports.map(\.answered).reduce(0, +)) requests answered")
        let dropped = try lab.exec("n1", ["swarmctl", "network", "check", "--all"]).output
        for report in reports { #expect(report.failed == 0 && report.lostPackets == 0, "\(report)\n\(dropped)") }
        try setHeartbeat("5s")
    }

    private func setHeartbeat(_ period: String) throws {
        let result = try lab.exec("n1", ["swarmctl", "update", "--dispatcher-heartbeat", period])
        try #require(result.status == 0, "\(result)")
    }

    /// Upgrades node by node under load while services are changed, then restarts all daemons at once.
    func upgradeAll(from release: String) throws {
        let tasks = try lastingTasks()
        try #require(tasks.count == 8)
        // The timeout covers four repetitions of a first packet, so only a path that stays broken reaches it.
        let watch = try RequestWatch(lab, of: "web", port: 8040, from: "every", timeoutSeconds: 20)
        // Cover both directions: a new follower and a new worker under an old leader, then an old manager among new
        // ones.
        let order = ["n2", "n4", "n1", "n3"]
        for (index, node) in order.enumerated() {
            let beats = try beats(on: node)
            // n1 is the leader. It is killed while writes arrive through one old and one new manager.
            let endWrites = node == "n1" ? try writeMeanwhile(by: ["n2", "n3"]) : {}
            print("\(Date()): \(node) goes over")
            try upgrade(node)
            print("\(Date()): \(node) is back")
            try endWrites()
            #expect(try lastingTasks() == tasks, "behind the upgrade of \(node)")
            try lab.waitUntil("the health check of the container on \(node) runs again") {
                try self.beats(on: node) > beats + 1
            }
            let older = order.dropFirst(index + 1)
            try change(step: index + 1, old: older.first { $0 != "n4" }, new: "n2")
            if !older.isEmpty { try refusesWhatOldNodesDoNotRead(older) }
            if older.count == 1 { try triesEveryFeature(beside: "n3") }
        }
        for node in order { try lab.lab("kill", node) }
        for node in order { try start(node) }
        try lab.waitUntilReady("n1")
        #expect(try lastingTasks() == tasks, "behind the restart of all daemons")
        try judge(try watch.end(), release)
    }

    private func judge(_ reports: [RequestWatch.Report], _ release: String) throws {
        #expect(reports.count == 12)
        for report in reports {
            print("upgrade from \(release): \(report)")
            #expect(report.failed == 0 && report.answered > 100, "\(report)")
            // The first version's data path stops with its daemon: packets are lost, and their repetitions are answered.
            if !isOfTheFirstVersion { #expect(report.lostPackets == 0, "\(report)") }
        }
    }
}
