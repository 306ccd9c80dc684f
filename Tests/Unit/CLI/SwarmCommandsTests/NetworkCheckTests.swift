import ClusterModel
import DockerSchema
import EngineFakes
import Primitives
import Testing

@testable import StackClient
@testable import SwarmCommands

@Suite struct NetworkCheckTests {
    private static func check(_ differences: String...) -> Docker.NetworkCheck {
        var check = Docker.NetworkCheck(NodeID: "", Hostname: "n1", Differences: differences)
        check.Dropped = ["broadcast": 0, "no_session": 3, "too_large": 12]
        check.SendFailures = 1
        check.Repairs = [
            .init(Difference: "link swarm0 is missing", Time: "2026-01-01T00:00:00Z", Count: 1),
            .init(Difference: "bridge local is missing", Time: "2026-01-01T00:04:00Z", Count: 2),
        ]
        return check
    }

    private func report(_ check: Docker.NetworkCheck) throws -> NetworkReport {
        try NetworkReport(try DockerJSON.decode(JSONValue.self, from: DockerJSON.encode(check)))
    }

    @Test func `Drops are sorted by count, repairs by time`() throws {
        let now = try #require(Timestamp(rfc3339: "2026-01-01T00:05:00Z"))
        let report = try report(Self.check())
        #expect(report.differences == ["no differences"])
        #expect(
            report.history(now: now) == [
                "dropped packets: too_large 12, no_session 3",
                "packets to other nodes that the kernel did not send: 1",
                "repaired 5 minutes ago: link swarm0 is missing",
                "repaired About a minute ago (2 times): bridge local is missing",
            ])
    }

    @Test func `A path's line has the figures that were measured`() {
        var path = Docker.NetworkCheck.Path(NodeID: "b", Hostname: "n2", Address: "192.0.2.2:4789", kind: .direct)
        #expect(path.checkLine == "path to n2: direct")
        (path.RoundTrip, path.Probes, path.Lost, path.MTU) = (40_260_000, 100, 1, 1_480)
        #expect(path.checkLine == "path to n2: direct, round trip 40.3 ms, loss 1 of 100, MTU 1480 or more")
        (path.State, path.Relay, path.MTU, path.Narrow) = ("relayed", "n3", 1_260, true)
        #expect(path.checkLine.hasPrefix("path to n2: relayed by n3, "))
        #expect(path.checkLine.hasSuffix(", MTU 1260 (larger packets are split)"))
    }

    @Test func `A silent path is a fault only if the other node is known to be up`() throws {
        var check = Self.check()
        check.Paths = [.init(NodeID: "b", Hostname: "n2", Address: "192.0.2.2:4789", kind: .silent)]
        let first = try report(check)
        let second = try report(Docker.NetworkCheck(NodeID: "b", Hostname: "n2", Differences: []))
        #expect(NetworkReport.faults(in: [first]) == nil)
        let faults = try #require(NetworkReport.faults(in: [first, second]))
        #expect(faults.hasPrefix("n2 is up, but does not answer n1 at 192.0.2.2:4789/udp: "))
    }

    @Test func `A report without drops and repairs has differences but no history`() throws {
        let answer: JSONValue = .object([
            "NodeID": .string(""), "Hostname": .string("n2"), "Differences": .array([.string("a"), .string("b")]),
        ])
        let report = try NetworkReport(answer)
        #expect(report.differences == ["a", "b"] && report.history(now: Timestamp(nanoseconds: 0)).isEmpty)
        let silent = NetworkReport(hostname: "n3", missing: "the node is down")
        let faults = try #require(NetworkReport.faults(in: [report, silent]))
        #expect(faults.hasPrefix("n2: 2 differences. ") && faults.hasSuffix("\nn3 was not checked: the node is down"))
        #expect(try NetworkReport.faults(in: [self.report(Self.check())]) == nil)
    }

    @Test func `The check covers one node, or all nodes with their drops and repairs`() async throws {
        let swarmctl = CommandLineTool.swarmctl
        let differences = "n1: link swarm0 is missing\n"
        try await FakeEngine.serve(node: FakeNode(check: Self.check("link swarm0 is missing"))) { engine in
            // The output for a single node stays unchanged, because scripts rely on it.
            let one = try await swarmctl("network", "check", on: engine)
            #expect(one.status == 1 && one.stdout == differences, "\(one)")
            let all = try await swarmctl("network", "check", "--all", on: engine)
            #expect(all.status == 1 && all.stdout.hasPrefix(differences + "n1: dropped packets: "), "\(all)")
            for options in [[], ["--all"]] {
                let format = ["--format", "{{.NodeID}} {{.Dropped.no_session}}"]
                let result = try await swarmctl.run(["network", "check"] + options + format, on: engine)
                #expect(result.stdout == "\(NodeID(value: 77)) 3\n", "\(result)")
                #expect(result.status == 1 && result.stderr.hasPrefix("swarmctl: n1: 1 difference. "), "\(result)")
            }
        }
        try await FakeEngine.serve { engine in
            for options in [[], ["--all"]] {
                let result = try await swarmctl.run(["network", "check"] + options, on: engine)
                #expect(result.status == 0 && result.stdout == "n1: no differences\n", "\(result)")
            }
        }
    }
}
