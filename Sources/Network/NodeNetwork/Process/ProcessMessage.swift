import ClusterModel
import LinuxSystem
import Primitives

/// An encoded duty, which can be passed on without being interpreted.
struct DutyRecord: Hashable, Sendable {
    enum Content: Hashable, Sendable {
        case inline([UInt8])
        /// In an in-memory file, the first of the message's descriptors.
        case attached
    }

    var name: String
    var content: Content
}

/// A request from `swarmd` to the network process.
enum ProcessRequest: Hashable, Sendable {
    /// Replaces the duty with the same name. The message carries all of its descriptors.
    case take(DutyRecord)
    case drop(String)
    /// Requests all duties, so that a restarted daemon can continue from them.
    case list
    /// Requests the counters. The reply echoes the number.
    case count(UInt32)
    /// Tells the process to exit.
    case end
    /// Hands the sessions with other nodes to a successor, over the attached socket. The process carries no traffic
    /// afterwards.
    case handOver
    /// Receives the sessions of a ``handOver`` over the attached socket. The next membership continues with them.
    case inherit

    private enum Tag: UInt8 {
        case take = 1
        case drop = 2
        case list = 3
        case count = 4
        case end = 5
        case handOver = 6
        case inherit = 7
    }

    var bytes: [UInt8] {
        var writer = ByteWriter()
        writer.write(ProcessLimits.version)
        switch self {
        case .take(let record):
            writer.write(Tag.take.rawValue)
            record.write(to: &writer)
        case .drop(let name):
            writer.write(Tag.drop.rawValue)
            writer.writePrefixed(string: name)
        case .list: writer.write(Tag.list.rawValue)
        case .count(let number):
            writer.write(Tag.count.rawValue)
            writer.write(number)
        case .end: writer.write(Tag.end.rawValue)
        case .handOver: writer.write(Tag.handOver.rawValue)
        case .inherit: writer.write(Tag.inherit.rawValue)
        }
        return writer.bytes
    }

    init(bytes: [UInt8]) throws(DecodeError) {
        var reader = try ByteReader(versioned: bytes)
        let tag = try reader.readUInt8()
        switch Tag(rawValue: tag) {
        case .take: self = .take(try DutyRecord(from: &reader))
        case .drop: self = .drop(try reader.readPrefixedString(maximum: ProcessLimits.textBytes))
        case .list: self = .list
        case .count: self = .count(try reader.readUInt32())
        case .end: self = .end
        case .handOver: self = .handOver
        case .inherit: self = .inherit
        case nil: throw DecodeError("unknown request \(tag)", offset: 2)
        }
    }
}

/// A message from the network process.
enum ProcessReply: Hashable, Sendable {
    /// One duty of the requested list, with its descriptors.
    case duty(DutyRecord)
    /// Ends the list. It identifies the process's executable, so that another version can replace the process.
    case listed(program: FileIdentity)
    case counted(UInt32, NetworkCounters)
    /// An error message for the user.
    case failed(String)
    /// The name of a rejected duty, and the reason for the user.
    case refused(String, String)
    /// Nodes that do not respond. Sent unsolicited on every change, and periodically while there are any.
    case unreachable(Set<NodeID>)

    private enum Tag: UInt8 {
        case duty = 1
        case listed = 2
        case counted = 3
        case failed = 4
        case refused = 5
        case unreachable = 6
    }

    var bytes: [UInt8] {
        var writer = ByteWriter()
        writer.write(ProcessLimits.version)
        switch self {
        case .duty(let record):
            writer.write(Tag.duty.rawValue)
            record.write(to: &writer)
        case .listed(let program):
            writer.write(Tag.listed.rawValue)
            writer.write(program.device)
            writer.write(program.inode)
        case .counted(let number, let counters):
            writer.write(Tag.counted.rawValue)
            writer.write(number)
            writer.write(UInt32(counters.values.count))
            for (name, value) in counters.values.sorted(by: { $0.key < $1.key }) {
                writer.writePrefixed(string: name)
                writer.write(value)
            }
            guard !counters.paths.isEmpty || !counters.droppedTasks.isEmpty else { break }
            writer.write(UInt32(counters.paths.count))
            for path in counters.paths { path.write(to: &writer) }
            for task in counters.droppedTasks { StoredView.write(task, to: &writer) }
        case .failed(let text):
            writer.write(Tag.failed.rawValue)
            writer.write(failure: text)
        case .refused(let name, let text):
            writer.write(Tag.refused.rawValue)
            writer.writePrefixed(string: name)
            writer.write(failure: text)
        case .unreachable(let nodes):
            writer.write(Tag.unreachable.rawValue)
            let named = nodes.sorted().prefix(ProcessLimits.unreachableNodes)
            writer.write(UInt32(named.count))
            for node in named { StoredView.write(node, to: &writer) }
        }
        return writer.bytes
    }

    init(bytes: [UInt8]) throws(DecodeError) {
        var reader = try ByteReader(versioned: bytes)
        let tag = try reader.readUInt8()
        switch Tag(rawValue: tag) {
        case .duty: self = .duty(try DutyRecord(from: &reader))
        case .listed:
            self = .listed(program: FileIdentity(device: try reader.readUInt64(), inode: try reader.readUInt64()))
        case .counted:
            let number = try reader.readUInt32()
            var counters = NetworkCounters()
            for _ in 0..<(try reader.readUInt32()) {
                let name = try reader.readPrefixedString(maximum: ProcessLimits.textBytes)
                counters.values[name] = try reader.readUInt64()
            }
            let paths = reader.isAtEnd ? 0 : try reader.readUInt32()
            for _ in 0..<paths { counters.paths.append(try PathReading(from: &reader)) }
            while !reader.isAtEnd { counters.droppedTasks.append(try StoredView.identifier(&reader)) }
            self = .counted(number, counters)
        case .failed: self = .failed(try reader.readFailure())
        case .refused:
            self = .refused(
                try reader.readPrefixedString(maximum: ProcessLimits.textBytes), try reader.readFailure())
        case .unreachable:
            var nodes: Set<NodeID> = []
            for _ in 0..<(try reader.readUInt32()) { nodes.insert(try StoredView.identifier(&reader)) }
            self = .unreachable(nodes)
        case nil: throw DecodeError("unknown reply \(tag)", offset: 2)
        }
    }
}

extension DutyRecord {
    fileprivate func write(to writer: inout ByteWriter) {
        writer.writePrefixed(string: name)
        switch content {
        case .inline(let bytes):
            writer.write(UInt8(0))
            writer.writePrefixed(bytes: bytes)
        case .attached: writer.write(UInt8(1))
        }
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodeError) {
        name = try reader.readPrefixedString(maximum: ProcessLimits.textBytes)
        let isAttached = try reader.readUInt8() != 0
        content =
            isAttached ? .attached : .inline(Array(try reader.readPrefixedBytes(maximum: ProcessLimits.inlineBytes)))
    }
}

extension ByteWriter {
    fileprivate mutating func write(failure text: String) {
        writePrefixed(bytes: Array(text.utf8.prefix(ProcessLimits.failureBytes)))
    }
}

extension ByteReader {
    /// Decodes leniently, because the text may have been truncated within a character.
    fileprivate mutating func readFailure() throws(DecodeError) -> String {
        String(decoding: try readPrefixedBytes(maximum: ProcessLimits.failureBytes), as: UTF8.self)
    }

    fileprivate init(versioned bytes: [UInt8]) throws(DecodeError) {
        self.init(bytes)
        let version = try readUInt16()
        guard version == ProcessLimits.version else {
            throw DecodeError("version \(version), this program speaks \(ProcessLimits.version)", offset: 0)
        }
    }
}
