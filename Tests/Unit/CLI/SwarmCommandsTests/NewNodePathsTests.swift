import DockerSchema
import Testing

@testable import MachineSetup
@testable import SwarmCommands

@Suite struct NewNodePathsTests {
    private func paths(_ kinds: [Docker.NetworkCheck.Path.Kind]) -> [Docker.NetworkCheck.Path] {
        kinds.enumerated().map {
            Docker.NetworkCheck.Path(NodeID: "", Hostname: "n\($0.offset)", Address: "[fd00::1]:4790", kind: $0.element)
        }
    }

    @Test func eachFindingNamesTheClustersPortForBothFirewalls() {
        let result = NewNodePaths(paths: paths([.direct, .relayed, .silent, .untested]))
        #expect(result.success == "traffic to and from n0, n1")
        #expect(result.findings.map(\.severity) == [.warning, .note, .note])
        for (finding, node) in zip(result.findings, ["n2", "n3", "n1"]) {
            #expect(finding.message.contains(node))
            #expect(finding.remedy.contains("ufw allow 4790/udp") && finding.remedy.contains("--add-port=4790/udp"))
        }
    }

    @Test func aHealthyClusterTakesOneLine() {
        let result = NewNodePaths(paths: paths(Array(repeating: .direct, count: 7)))
        #expect(result.findings.isEmpty)
        #expect(result.success == "traffic to and from n0, n1, n2, n3, n4 and 2 more")
    }

    @Test func noAnswerAtAllIsNeverASuccess() {
        #expect(NewNodePaths(paths: []).findings.map(\.severity) == [.warning])
        #expect(NewNodePaths(paths: paths([.untested])).findings.map(\.severity) == [.warning])
    }

    @Test func anOlderDaemonIsAskedOnce() async throws {
        var calls = 0
        let result = try await NewNodePaths.settled {
            calls += 1
            return Docker.NetworkCheck(NodeID: "", Hostname: "n1", Differences: [])
        }
        #expect(result?.paths == nil && calls == 1)
    }
}
