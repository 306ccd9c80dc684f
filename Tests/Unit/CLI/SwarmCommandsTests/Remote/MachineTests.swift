import ClusterModel
import Testing

@testable import MachineSetup
@testable import StackClient
@testable import SwarmClient
@testable import SwarmCommands

/// The decisions of `init MACHINE…`, `node add` and `upgrade`. Tests/machines/ssh runs the commands.
struct MachineTests {
    private func manager(_ name: String, leads: Bool = false, trouble: String? = nil) -> UpgradeNode {
        UpgradeNode(id: name, name: name, version: "0.4.0", isManager: true, isLeader: leads, trouble: trouble)
    }

    @Test(arguments: ["", "it's", "$(id) `id` \\ \"", "a\nb", "'\u{301}; id"])
    func quotedTextReachesAProgramUnchanged(text: String) throws {
        let output = try Tool.run("sh", "-c", "printf %s " + MachineShell.quoted(text))
        #expect(Array(output.utf8) == Array(text.utf8))
    }

    @Test func `An upgrade names an enabled swarm-dashboard, unless the package still has it`() {
        let facts = MachineFacts("dashboard\n", now: 0)
        #expect(facts.endOfDashboardUnit(with: "0.10.0")?.remedy.contains("swarmctl dashboard enable") == true)
        #expect(facts.endOfDashboardUnit(with: "0.9.0") == nil)
        #expect(MachineFacts("", now: 0).endOfDashboardUnit(with: "0.10.0") == nil)
    }

    @Test func brokenNodesComeFirstAndTheLeaderLast() {
        let nodes = [
            manager("a", leads: true), manager("b"), UpgradeNode(id: "c", name: "c", version: "0.4.0"),
            manager("d", trouble: "down"),
        ]
        #expect(UpgradePlan.order(nodes).map(\.name) == ["d", "c", "b", "a"])
    }

    @Test func aManagerIsNotRestartedWhileTheMajorityNeedsIt() {
        let three = [manager("a", leads: true), manager("b"), manager("c", trouble: "down")]
        #expect(UpgradePlan.danger(ofRestarting: three[1], among: three)?.hasSuffix("because c is down") == true)
        #expect(UpgradePlan.danger(ofRestarting: three[2], among: three) == nil)
        #expect(UpgradePlan.danger(ofRestarting: three[1], among: three + [manager("d"), manager("e")]) == nil)
        #expect(UpgradePlan.danger(ofRestarting: three[0], among: [three[0]]) == nil)
    }

    @Test func anOlderPackageIsAcceptedWhileANodeRunsIt() {
        let new = UpgradeNode(id: "n", name: "n", version: "0.10.0")
        #expect(!UpgradePlan.isTooOld("0.4.0", for: [new, manager("a")]))
        #expect(UpgradePlan.isTooOld("0.4.0", for: [new]))
    }

    @Test func theOddClockIsBlamed() {
        func severities(_ offsets: [Int64], cluster: Int64? = nil) -> [MachineFinding.Severity?] {
            MachineFinding.clocks(offsets, cluster: cluster).map { $0?.severity }
        }
        #expect(severities([1, -90, 7200]) == [nil, .warning, .doubt])
        // Only swarmctl's own clock is wrong.
        #expect(severities([7200, 7201, 7199]) == [nil, nil, nil])
        #expect(severities([0], cluster: 7200) == [.doubt])
    }

    @Test func anUpgradeKeepsTheKindOfPackage() {
        func kinds(_ text: String) -> [NodePackage.Kind] { MachineFacts(text, now: 0).packageKinds }
        #expect(kinds("apt\ndpkg config-files") == [.deb, .archive])
        #expect(kinds("systemd") == [.archive])
        #expect(kinds("apt\ndpkg \nprogram /usr/local/bin/swarmd") == [.archive])
        #expect(kinds("program /opt/bin/swarmd") == [.archive])
        #expect(kinds("program /srv/bin/swarmd").isEmpty)
        #expect(!MachineFacts("apt\ndpkg unpacked\nprogram /usr/bin/swarmd", now: 0).isInstalled)
    }

    @Test(arguments: [
        ("", "/usr/local/bin"), ("readonly", "/opt/bin"), ("program /opt/bin/swarmd", "/opt/bin"),
        ("readonly\nprogram /usr/local/bin/swarmd", "/usr/local/bin"),
    ])
    func anArchiveGoesWhereTheProgramsAreOrCanBe(facts: String, folder: String) {
        #expect(MachineFacts(facts, now: 0).folder(of: .archive) == folder)
    }

    @Test func aPackageIsNotSentToADiskThatItWouldFill() {
        func fits(_ text: String) -> Bool { MachineFacts(text, now: 0).lackOfRoom(forPackageOf: 50 << 20) == nil }
        #expect(!fits("free 300000") && !fits("free 0"))
        #expect(fits("free 1000000") && fits(""))
    }

    @Test func anArchiveReplacesAllFilesOrNone() throws {
        let script = """
            set -e; stage=$(mktemp -d); trap 'rm -r $stage' EXIT; root=$stage/machine prefix=/opt
            mkdir -p $stage/root/usr/local/bin $stage/root/usr/local/lib/systemd/system $root/opt/bin
            echo new >$stage/root/usr/local/bin/swarmd; echo old >$root/opt/bin/swarmd
            echo /usr/local/bin/swarmd >$stage/root/usr/local/lib/systemd/system/swarmd.service
            # A file in the place of the units' folder.
            : >$root/etc
            sh -ec "stage=$stage root=$root prefix=$prefix; $1" 2>/dev/null || cat $root/opt/bin/*
            rm $root/etc
            eval "$1"; cat $root/opt/bin/* $root/etc/systemd/system/*
            """
        let output = try Tool.run("sh", "-c", script, "sh", MachineScripts.placeArchive)
        #expect(output == "old\nnew\n/opt/bin/swarmd\n")
    }

    @Test func onlyASkippedNodeOfAnEarlierVersionKeepsTheWayBack() {
        let new = UpgradeNode(id: "n", name: "n", version: "0.5.0")
        #expect(UpgradePlan.endsTheWayBack(manager("a"), to: "0.5.0", skipped: []))
        #expect(UpgradePlan.endsTheWayBack(manager("a"), to: "0.5.0", skipped: [new]))
        #expect(!UpgradePlan.endsTheWayBack(manager("a"), to: "0.5.0", skipped: [new, manager("b")]))
        #expect(!UpgradePlan.endsTheWayBack(new, to: "0.4.0", skipped: []))
    }

    @Test func severalNodesSkipNoRelease() throws {
        let last = EngineVersion.lastRelease.description
        let next = EngineVersion.current.description
        let recent = UpgradeNode(id: "r", name: "r", version: last)
        let lost = manager("a", trouble: "down")
        let obstacle = try #require(UpgradePlan.obstacle(toRolling: next, among: [recent, lost]))
        #expect(obstacle.contains("or later, and a runs 0.4.0. Nothing was changed"))
        #expect(obstacle.contains("the package of \(last) first"))
        #expect(obstacle.contains("systemctl stop swarm-containers"))
        #expect(obstacle.contains("For a node of 0.1.0, see the changelog of 0.2.0."))
        #expect(UpgradePlan.obstacle(toRolling: last, among: [recent, lost]) == nil)
        #expect(UpgradePlan.obstacle(toRolling: next, among: [manager("a")]) == nil)
        let upgraded = UpgradeNode(id: "u", name: "u", version: next)
        #expect(UpgradePlan.obstacle(toRolling: next, among: [recent, upgraded]) == nil)
    }

    @Test func aTunnelsAddressIsNotAdvertised() {
        let facts = MachineFacts("address eth0 192.0.2.1\naddress eth1 10.0.0.1", now: 0)
        #expect(facts.address(preferring: ["", "10.0.0.1"]) == "10.0.0.1")
        #expect(facts.address(preferring: ["127.0.0.1"]) == "192.0.2.1")
        #expect(facts.address(named: "eth1") == "10.0.0.1")
        #expect(facts.address(named: "eth2") == nil)
    }

    @Test func aContextOfAnotherClusterIsNeverReplaced() throws {
        let destination = try SSHDestination(machine: "root@node1")
        let own = StoredContext("prod", host: "ssh://root@node1", description: nil)
        #expect(try InitCommand.context(named: nil, for: destination, among: [own]) == own)
        #expect(try InitCommand.context(named: nil, for: destination, among: []).Name == "node1")
        let other = StoredContext("node1", host: "ssh://root@other", description: nil)
        #expect(throws: CommandFailure.self) { try InitCommand.context(named: nil, for: destination, among: [other]) }
    }
}
