import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration

/// Clusters that are being upgraded.
@Suite struct StoredFeatureTests {
    private var world: World

    init() throws { world = try World() }

    private mutating func node(_ name: String, version: String?) throws -> Node {
        let node = try world.node(name)
        let description = version.map {
            NodeDescription(hostname: name, resources: Resources(), engineVersion: $0)
        }
        try world.apply([.observeNode(node.id, node.status, description)])
        return node
    }

    private func refusal() -> String? { StoredFeature.refusal(of: [.swapLimit], in: world.tables)?.message }

    @Test mutating func aFeatureIsRejectedUntilAllNodesSupportIt() throws {
        _ = try node("n1", version: "0.2.0")
        let second = try node("n2", version: "0.1.0")
        let third = try node("n3", version: "0.1.0")
        try world.apply([.observeNode(third.id, NodeStatus(state: .down), nil)])
        #expect(
            refusal()
                == "a limit of swap needs version 0.2.0 on every node: node n2 runs 0.1.0, node n3 runs 0.1.0 (it is down): "
                + "upgrade it first, or `swarmctl node rm` one that is gone")
        _ = try node("n2 again", version: "0.2.1")
        try world.apply([.delete(.node(second.id), version: nil)])
        #expect(refusal()?.contains("n2") == false && refusal()?.contains("n3") == true)
        try world.apply([.delete(.node(third.id), version: nil)])
        #expect(refusal() == nil)
    }

    /// An older leader would run such a job at once, and an older node would make no backups.
    @Test(arguments: [
        ("*/60 * * * *", true), ("0 0 ? * 1", true), ("0 0 * * sat-sun", true), ("0 0 * June *", true),
        ("@Daily", true),
        ("*/59 */23 */31 MAY 5-7", false), ("@daily", false),
    ])
    func newerSchedulesAreAStoredFeature(text: String, isNewer: Bool) throws {
        var world = try World()
        var (job, saved) = (try world.service(), try world.service("saved"))
        job.spec.labels["swarm.job.schedule"] = text
        let volume = VolumeDefinition(labels: ["swarm.backup.at": text])
        saved.spec.task.container.mounts = [
            Mount(source: .volume(name: "data", copiesImageContent: true, definition: volume), target: "/data")
        ]
        for service in [job, saved] {
            let features = Transaction([.create(.service(service))], time: .zero).features
            #expect(features.contains(.scheduleSyntax) == isNewer)
        }
    }

    /// The node has only just joined, or reports a version that cannot be parsed.
    @Test mutating func aNodeThatDoesNotTellItsVersionCountsAsAnOldOne() throws {
        _ = try node("n1", version: "1.0.0")
        let strange = try node("n2", version: "next")
        #expect(refusal()?.contains("node n2 runs next") == true)
        try world.apply([.delete(.node(strange.id), version: nil)])
        _ = try node("n3", version: nil)
        #expect(refusal()?.contains("node n3 runs an unknown version") == true)
    }

    @Test mutating func olderNodesAreRejectedOnceAFeatureIsStored() throws {
        let old = NodeDescription(hostname: "old", resources: Resources(), engineVersion: "0.1.0")
        let new = NodeDescription(hostname: "new", resources: Resources(), engineVersion: "0.2.0")
        _ = try node("n1", version: "0.2.0")
        let service = try world.service()
        for description in [old, new, nil] {
            #expect(StoredFeature.refusal(of: description, in: world.tables) == nil)
        }
        try world.update(service) { $0.task.limits.swapBytes = 0 }
        #expect(StoredFeature.refusal(of: new, in: world.tables) == nil)
        #expect(StoredFeature.refusal(of: nil, in: world.tables) != nil)
        let refused = try #require(StoredFeature.refusal(of: old, in: world.tables))
        #expect(
            refused.message == "this node runs 0.1.0, and the cluster has stored what only 0.2.0 and later read: "
                + "upgrade swarmd on this node"
        )
        // The log and the previous spec still contain the feature.
        try world.update(service) { $0.task.limits.swapBytes = nil }
        #expect(StoredFeature.refusal(of: old, in: world.tables) != nil)
        // A downgraded node blocks nothing, because it is not admitted.
        _ = try node("n2", version: "0.1.0")
        #expect(refusal() == nil)
    }
}
