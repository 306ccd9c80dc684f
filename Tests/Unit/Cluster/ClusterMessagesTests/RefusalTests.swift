import ClusterMessages
import ClusterModel
import NodeExchange
import Primitives
import TestSupport
import Testing

@Suite struct RefusalTests {
    @Test func aNewerFormatIsRefusedNamingBothVersions() {
        var made = RandomObjects(seed: 1)
        var transaction = made.transaction().encoded()
        transaction[0] = 11
        let error = #expect(throws: MessageError.self) { try Transaction(encoded: transaction) }
        #expect(error?.description.contains("format version 11 is newer than 10") == true)

        var object = made.object().encoded()
        object[0] = 200
        let refusal = #expect(throws: MessageError.self) { try ClusterObject(encoded: object) }
        #expect(refusal?.description.contains("format version 200 is newer than 1") == true)
    }

    @Test func noBytesAndVersionZeroAreRefused() {
        #expect(throws: MessageError("transaction", "no bytes")) { try Transaction(encoded: []) }
        #expect(throws: MessageError.self) { try ClusterObject(encoded: [0]) }
    }

    @Test func truncatedInputNeverCrashes() {
        var made = RandomObjects(seed: 2)
        var refused = 0
        for _ in 0..<10 {
            let bytes = Transaction([made.change(), made.change()], time: Timestamp(nanoseconds: 1)).encoded()
            for length in 0..<bytes.count {
                if (try? Transaction(encoded: Array(bytes[..<length]))) == nil { refused += 1 }
            }
        }
        #expect(refused > 1000)
    }

    @Test func damagedInputNeverCrashes() {
        var made = RandomObjects(seed: 3)
        var refused = 0
        for _ in 0..<2000 {
            var bytes = made.object().encoded()
            let position = Int.random(in: 1..<bytes.count, using: &made.random)
            bytes[position] ^= 1 << UInt8.random(in: 0..<8, using: &made.random)
            if (try? ClusterObject(encoded: bytes)) == nil { refused += 1 }
        }
        #expect(refused > 100)
    }

    /// Agents keep working when newer managers send additional kinds of assignments.
    @Test func assignmentsOfUnknownKindsAreSkipped() throws {
        var made = RandomObjects(seed: 5)
        let task = made.task()
        let message = AssignmentMessage(
            kind: .incremental, sequence: 2, updates: [.task(task)], removals: [.task(task.id)], managers: [],
            heartbeatPeriod: .seconds(5))
        // Field 1000, with one byte.
        let unknown: [UInt8] = [0xc2, 0x3e, 1, 0]
        var coder = MessageCoder()
        coder.write(1, message.kind)
        coder.write(2, message.sequence)
        coder.write(3, true)
        coder.write(4, unknown)
        coder.write(4, AssignmentItem.task(task))
        coder.write(5, AssignmentKey.task(task.id))
        coder.write(5, unknown)
        coder.write(7, message.heartbeatPeriod)
        #expect(try AssignmentMessage(serialized: coder.finish()) == message)
    }

    @Test func fieldsOutOfOrderAreRefused() {
        var coder = MessageCoder()
        coder.write(3, 80 as UInt64)
        coder.write(1, "web")
        let bytes = coder.finish()
        #expect(throws: MessageError("target_port", "field 1 after field 3: fields stand in ascending order")) {
            try PortConfig(serialized: bytes)
        }
    }

    @Test func anUnknownEnumNumberNamesItsField() {
        #expect(throws: MessageError("condition", "77 is not a known RestartCondition")) {
            try RestartPolicy(serialized: [1 << 3, 77])
        }
    }

    @Test func anOutOfRangeNumberIsRejectedNotTruncated() {
        var coder = MessageCoder()
        coder.write(2, 256 as UInt64)
        let unknown = coder.finish()
        #expect(throws: MessageError("protocol", "256 is not a known PortProtocol")) {
            try PortConfig(serialized: unknown)
        }
        coder = MessageCoder()
        coder.write(3, 65_536 as UInt64)
        let large = coder.finish()
        #expect(throws: MessageError("target_port", "65536 is outside of 0...65535")) {
            try PortConfig(serialized: large)
        }
    }

    @Test func errorsNameThePathOfAMissingOrDamagedField() {
        // A transaction that creates a service (field 3 of an object) whose spec has no task.
        var service = MessageCoder()
        service.write(1, ServiceID(value: 1))
        service.write(2, Meta())
        service.write(3, [] as [UInt8])
        func transaction(_ service: [UInt8]) -> [UInt8] {
            var (object, change, whole) = (MessageCoder(), MessageCoder(), MessageCoder(writingAfter: [1]))
            object.write(3, service)
            change.write(1, object.finish())
            whole.write(1, Change.delete(.task(TaskID(value: 1)), version: nil))
            whole.write(1, change.finish())
            return whole.finish()
        }
        let bytes = transaction(service.finish())
        #expect(throws: MessageError("changes[1].create.service.spec.task", "missing")) {
            try Transaction(encoded: bytes)
        }
        service = MessageCoder()
        service.write(1, [1, 2, 3] as [UInt8])
        let damaged = transaction(service.finish())
        #expect(throws: MessageError("changes[1].create.service.id", "an id of 3 bytes, not 16")) {
            try Transaction(encoded: damaged)
        }
        #expect(throws: MessageError("changes[0]", "missing or of an unknown kind")) {
            try Transaction(encoded: [1, 1 << 3 | 2, 0])
        }
        #expect(throws: MessageError("message", "missing or of an unknown kind")) { try ServiceMode(serialized: []) }
    }

    @Test func aDuplicateMapKeyIsRejected() {
        var coder = MessageCoder()
        coder.write(1, SecretID(value: 1))
        coder.write(2, Meta())
        for _ in 0..<2 { coder.write(4, "a", "") }
        let bytes = coder.finish()
        #expect(throws: MessageError("labels", "key \"a\" twice")) { try Secret(serialized: bytes) }
    }

    @Test(
        arguments: [
            (IPv4Address(10, 0, 0, 1), 24, "address: 10.0.0.1 is not the first of 10.0.0.0/24"),
            (IPv4Address(value: 0), 33, "prefix_length: 33 is above 32"),
            (IPv4Address(value: 0), 256, "prefix_length: 256 is above 32"),
        ] as [(IPv4Address, UInt32, String)])
    func anInvalidSubnetIsRejected(address: IPv4Address, length: UInt32, message: String) {
        var coder = MessageCoder()
        coder.write(1, "n")
        coder.write(3, address, length)
        let bytes = coder.finish()
        let error = #expect(throws: MessageError.self) { try NetworkSpec(serialized: bytes) }
        #expect(error?.description == "subnet." + message)
    }
}
