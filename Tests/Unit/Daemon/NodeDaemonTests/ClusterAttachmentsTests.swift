import ClusterModel
import LinuxSystem
import Logging
import Primitives
import Testing

@testable import LocalContainers
@testable import NodeDaemon

/// How a node reports its plain containers in cluster networks to the managers.
@Suite struct ClusterAttachmentsTests {
    /// A fake leader that allocates addresses for one node.
    private actor Managers: AttachingManagers {
        private(set) var known = Node(id: NodeID(value: 1), spec: NodeSpec(role: .worker))
        /// The next calls that fail: false loses the request, true loses the response.
        private var losses: [Bool] = []
        private var last: UInt8 = 1

        func lose(heard: Bool...) { losses = heard }

        func network(_ text: String) throws -> Network { throw Failure(.notFound, "network \(text) not found") }

        func attach(_ wanted: [ContainerAttachment]) throws -> [ContainerAttachment] {
            let isHeard = losses.isEmpty ? nil : losses.removeFirst()
            if isHeard == false { throw Failure(.unavailable, "not heard") }
            known.want(wanted)
            for index in known.attachments.indices where known.attachments[index].outcome == .waiting {
                last += 1
                let asked = known.attachments[index].asked
                known.attachments[index].outcome =
                    asked == IPv4Address(10, 1, 0, 1) ? .refused("taken") : .given(asked ?? IPv4Address(10, 1, 0, last))
            }
            if isHeard == true { throw Failure(.unavailable, "the answer is lost") }
            return known.attachments
        }
    }

    private let managers = Managers()
    private let attachments = ClusterAttachments(log: Logger(label: "test"))

    private func wish(_ container: Int, in network: Int = 1, asked: IPv4Address? = nil) -> ContainerAttachment {
        ContainerAttachment(
            container: TaskID(value: UInt128(container)), network: NetworkID(value: UInt128(network)),
            names: ["c\(container)"], asked: asked)
    }

    private func waitUntilKnown(_ containers: Int...) async throws {
        let wanted = containers.map { TaskID(value: UInt128($0)) }
        let deadline = Clock.now + .seconds(20)
        while true {
            let known = await managers.known.attachments
            if known.map(\.container) == wanted { return }
            try #require(Clock.now < deadline, "managers know \(known)")
            try await Task.sleep(for: .milliseconds(10))
        }
    }

    @Test func aContainerGetsItsAttachmentDespiteLostMessages() async throws {
        await attachments.enter(.member(managers))
        await managers.lose(heard: false, true, false)
        let first = try await attachments.take([wish(1)], for: TaskID(value: 1))
        let second = try await attachments.take([wish(2)], for: TaskID(value: 2))
        #expect(first.compactMap(\.address).count == 1 && second.compactMap(\.address).count == 1)
        #expect(await managers.known.attachments.map(\.address) == (first + second).map(\.address))
        await attachments.keep([], for: TaskID(value: 1))
        try await waitUntilKnown(2)
        // A restarted daemon resumes the attachments of running containers.
        let again = ClusterAttachments(log: Logger(label: "test"))
        await again.resume(second, of: TaskID(value: 2))
        await again.enter(.member(managers))
        #expect(try await again.take([wish(2)], for: TaskID(value: 2)).map(\.address) == second.map(\.address))
        await again.enter(.alone)
        await attachments.enter(.alone)
    }

    @Test func aRejectedRequestKeepsExistingAttachments() async throws {
        await attachments.enter(.member(managers))
        let id = TaskID(value: 1)
        let first = try await attachments.take([wish(1)], for: id)
        let refused = wish(1, in: 2, asked: IPv4Address(10, 1, 0, 1))
        await #expect { try await attachments.take([wish(1), refused], for: id) } throws: {
            ($0 as? Failure)?.message == "taken"
        }
        try await waitUntilKnown(1)
        #expect(try await attachments.take([wish(1)], for: id).map(\.address) == first.map(\.address))
        await attachments.enter(.alone)
        await #expect(throws: Failure.self) { try await attachments.take([wish(3)], for: TaskID(value: 3)) }
        #expect(try await attachments.network("shop") == nil)
    }
}
