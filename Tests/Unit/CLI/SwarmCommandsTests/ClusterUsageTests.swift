import DockerSchema
import Testing

@testable import Operations
@testable import SwarmClient

@Suite struct ClusterUsageTests {
    private func nodes(_ states: [(String, String)]) throws -> [Docker.Node] {
        let texts = states.map { name, state in
            #"{"ID": "id-\#(name)", "Version": {"Index": 1}, "CreatedAt": "", "UpdatedAt": "", "Spec": {},"#
                + #""Description": {"Hostname": "\#(name)", "Platform": {"Architecture": "x86_64", "OS": "linux"},"#
                + #""Resources": {}, "Engine": {"EngineVersion": "1"}}, "Status": {"State": "\#(state)"}}"#
        }
        return try DockerJSON.decode([Docker.Node].self, from: "[\(texts.joined(separator: ","))]".utf8)
    }

    private func sample(_ name: String, cpu own: UInt64, at all: UInt64) -> Docker.ContainerStats {
        var sample = Docker.ContainerStats(id: "container-\(name)", name: "/\(name).task")
        sample.cpu_stats.cpu_usage.total_usage = own
        sample.cpu_stats.system_cpu_usage = all
        sample.memory_stats.usage = 1 << 20
        return sample
    }

    private func table(_ usage: ClusterUsage, _ order: ClusterUsage.Order) -> [String] {
        usage.rows(by: order, isWhole: false).map { row in
            ["Name", "Node", "CPUPerc"].compactMap { row[$0] }.joined(separator: " ")
        }
    }

    @Test func tasksOfAllNodesAreOneList() throws {
        var usage = ClusterUsage()
        usage.update(try nodes([("n1", "ready"), ("n2", "ready")]), only: nil)
        #expect(usage.next(limit: 9) == ["id-n1", "id-n2"])
        usage.note(.success([sample("web.10", cpu: 0, at: 100), sample("web.2", cpu: 0, at: 100)]), of: "id-n1")
        usage.note(.success([sample("web.1", cpu: 0, at: 100)]), of: "id-n2")
        usage.note(.success([sample("web.10", cpu: 5, at: 200), sample("web.2", cpu: 20, at: 200)]), of: "id-n1")
        #expect(table(usage, .name) == ["web.1 n2 0.00%", "web.2 n1 20.00%", "web.10 n1 5.00%"])
        #expect(table(usage, .cpu) == ["web.2 n1 20.00%", "web.10 n1 5.00%", "web.1 n2 0.00%"])
        #expect(usage.gaps.isEmpty && usage.isComplete)
    }

    /// For example after a restore, when the node has rejoined and its old entry still exists.
    @Test func nodesOfOneNameAreToldApart() throws {
        var usage = ClusterUsage()
        var all = try nodes([("n1", "down"), ("n2", "down"), ("back-again-as-n1", "ready")])
        all[2].Description?.Hostname = "n1"
        usage.update(all, only: nil)
        #expect(usage.next(limit: 9) == ["id-back-again-as-n1"])
        usage.note(.success([sample("web.1", cpu: 0, at: 100)]), of: "id-back-again-as-n1")
        #expect(usage.gaps == ["no usage data from n1 (id-n1), n2: the node is down"])
        #expect(table(usage, .name) == ["web.1 n1 (id-back-agai) 0.00%"])
        #expect(usage.machines(by: .name).map { $0["Name"] } == ["n1 (id-back-agai)"])
        // This also holds if only one of them is selected.
        usage.update(all, only: ["id-back-again-as-n1"])
        #expect(table(usage, .name) == ["web.1 n1 (id-back-agai) 0.00%"])
    }

    @Test func anUnresponsiveNodeDoesNotBlockPollingTheOthers() throws {
        var usage = ClusterUsage()
        let all = try nodes([("n1", "ready"), ("n2", "ready"), ("n3", "down"), ("n4", "ready")])
        usage.update(all, only: nil)
        #expect(usage.next(limit: 2) == ["id-n1", "id-n2"])
        #expect(usage.next(limit: 2) == [])
        usage.note(.success([sample("web.1", cpu: 0, at: 100)]), of: "id-n2")
        // n1 has not responded yet: it counts against the limit, and is not queried again.
        usage.update(all, only: nil)
        #expect(usage.next(limit: 2) == ["id-n4"])
        usage.note(.success([]), of: "id-n4")
        #expect(usage.next(limit: 2) == ["id-n2"])
        #expect(!usage.isComplete && usage.gaps == ["no usage data from n3: the node is down"])
        usage.note(.failure(CommandFailure("no answer within 5 s")), of: "id-n1")
        #expect(table(usage, .name) == ["web.1 n2 0.00%"])
        #expect(
            usage.gaps == ["no usage data from n1: no answer within 5 s", "no usage data from n3: the node is down"])
        // When one service is selected, nodes without its tasks are not reported as missing.
        usage.update(all, only: ["id-n2"])
        #expect(usage.gaps.isEmpty)
    }
}
