import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import ManagerCore

@Suite struct FlushPauseTests {
    private static let messages = 500
    private static let start = Instant(nanoseconds: 1_000_000_000)

    private static func task(
        isServing: Bool, desired: TaskState = .running, hasNetwork: Bool = true
    ) -> ClusterObject {
        let attachment = NetworkAttachment(network: NetworkID(value: 3), address: IPv4Address(10, 0, 0, 2))
        return .task(
            ClusterTask(
                id: TaskID(value: 1), serviceID: ServiceID(value: 2), slot: 1, name: "web.1", serviceName: "web",
                serviceVersion: 1, spec: .blank, networks: hasNetwork ? [attachment] : [], desiredState: desired,
                status: TaskStatus(state: .running, isServing: isServing)))
    }

    private static func node(_ state: NodeState) -> ClusterObject {
        var node = Node(id: NodeID(value: 4), spec: NodeSpec(role: .worker))
        node.status.state = state
        return .node(node)
    }

    private static let table: [(before: ClusterObject?, after: ClusterObject?, isUrgent: Bool)] = [
        (task(isServing: true), task(isServing: false), true),
        (task(isServing: false), task(isServing: true), false),
        (task(isServing: true), task(isServing: true, desired: .shutdown), false),
        (task(isServing: true, desired: .shutdown), task(isServing: false, desired: .shutdown), false),
        (task(isServing: true, hasNetwork: false), task(isServing: false, hasNetwork: false), false),
        (node(.ready), node(.down), true),
        (node(.down), node(.ready), false),
        (node(.ready), nil, true),
        (nil, nil, true),
    ]

    @Test(arguments: table.indices) func onlyALostEndpointShortensThePauseOfAWritingLeader(row: Int) {
        let (before, after, isUrgent) = Self.table[row]
        var pause = FlushPause(messages: Self.messages, began: Self.start)
        pause.note([StateChange(before: before, after: after)])
        pause.note([])
        let early = Self.start + LeaderLimits.pausePerMessage * Self.messages
        #expect(pause.isOver(at: early, isWriting: true) == isUrgent)
        #expect(pause.isOver(at: Self.start + LeaderLimits.longestAssignmentBatch, isWriting: true))
    }
}
