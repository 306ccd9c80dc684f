import ClusterMessages
import ClusterModel
import Consensus
import Foundation
import NodeExchange
import Primitives
import Testing

/// Stored and transmitted data keeps its meaning: all later versions decode the bytes of any released version to the
/// same values.
///
/// If a model change makes recorded bytes unreadable, the change is wrong: clusters could not be upgraded. If a new
/// encoding of the same values is intended, `RECORD=1` in the environment appends it and never changes existing lines.
@Suite struct GoldenBytesTests {
    private static let file = URL(fileURLWithPath: "Tests/Unit/Cluster/ClusterMessagesTests/testdata/golden-bytes.txt")
        .absoluteURL

    /// Each line has a name and the bytes in base64. The last line for a name is the current encoding.
    private static func recorded(_ name: String) throws -> [[UInt8]] {
        let lines = try String(contentsOf: file, encoding: .utf8).split(separator: "\n")
        let pairs = lines.map { $0.split(separator: " ") }.filter { $0[0] == name }
        return pairs.map { Array(Data(base64Encoded: String($0[1])) ?? Data()) }
    }

    /// Decodes every recording with this name, and compares the last one with the current encoding.
    private func check<Value: Equatable>(
        _ name: String, _ value: Value, now bytes: [UInt8], read: ([UInt8]) throws -> Value
    ) throws {
        for recorded in try GoldenBytesTests.recorded(name) { #expect(try read(recorded) == value, "\(name)") }
        if try GoldenBytesTests.recorded(name).last == bytes { return }
        guard ProcessInfo.processInfo.environment["RECORD"] == "1" else {
            Issue.record("\(name) is not written as in \(GoldenBytesTests.file.path): RECORD=1 adds the new bytes")
            return
        }
        let handle = try FileHandle(forWritingTo: GoldenBytesTests.file)
        try handle.seekToEnd()
        try handle.write(contentsOf: Data("\(name) \(Data(bytes).base64EncodedString())\n".utf8))
        try handle.close()
    }

    @Test func objects() throws {
        for (kind, object) in CompleteObjects.named {
            try check(kind, object, now: object.encoded()) { try ClusterObject(encoded: $0) }
        }
    }

    @Test func transactions() throws {
        let task = CompleteObjects.task
        var changes = CompleteObjects.all.map(Change.create)
        changes += CompleteObjects.all.map { .update($0, bySpec: true) }
        changes += CompleteObjects.all.map { .delete($0.key, version: 5) }
        changes += [
            .observeTask(task.id, task.status),
            .observeNode(CompleteObjects.node.id, CompleteObjects.node.status, CompleteObjects.node.description),
        ]
        var transaction = Transaction(changes, time: Timestamp(nanoseconds: 300))
        transaction.id = 301
        transaction.refusesConflicts = true
        transaction.earlierAttempt = 302
        try check("transaction", transaction, now: transaction.encoded()) { try Transaction(encoded: $0) }
    }

    @Test func snapshots() throws {
        let header = SnapshotHeader(
            formatVersion: 4, index: 310, term: 311, membership: Membership(voters: [1, 2], learners: [3]),
            lastRemoval: 312)
        var encoder = SnapshotEncoder()
        var bytes = encoder.header(header)
        for object in CompleteObjects.all { bytes += encoder.append(object) }
        bytes += encoder.finish()
        let elements = [.header(header)] + CompleteObjects.all.map(SnapshotDecoder.Element.object)
        try check("snapshot", elements, now: bytes) { bytes in
            var decoder = SnapshotDecoder()
            let elements = try decoder.append(bytes)
            try decoder.finish()
            return elements
        }
    }

    @Test func assignments() throws {
        let message = CompleteObjects.assignments
        try check("assignments", message, now: message.serialized()) { try AssignmentMessage(serialized: $0) }
    }
}
