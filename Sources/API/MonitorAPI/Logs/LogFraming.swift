import ClusterModel
import EngineCore
import EnginePorts
import NIOCore
import Primitives

/// Formats the log lines of tasks for Docker API clients.
struct LogFraming {
    var timestamps: Bool
    var details: Bool
    /// Whether to omit frame headers, as for terminal output.
    var isRaw: Bool
    /// Nil for the lines of several services.
    var service: ServiceID?
    /// Whether only the first line of a task has all details, and a number by which its further lines refer to them.
    var refers: Bool
    /// The prefix of each origin's further lines.
    var known: [Origin: [UInt8]] = [:]
    var origins: Int = 0

    /// When this many origins are known, all are forgotten.
    private static let knownOrigins: Int = 10_000
    private static let writeBytes: Int = 128 << 10

    struct Origin: Hashable {
        var task: TaskID
        var node: NodeID?
        var keptName: String
        var isNotice: Bool
    }

    /// Removes as many lines from the start of a batch as one write takes.
    mutating func frames(taking lines: inout ArraySlice<LogLine>) -> ByteBuffer {
        var frames = ByteBuffer()
        while frames.readableBytes < Self.writeBytes, let line = lines.popFirst() {
            write(line, to: &frames)
        }
        return frames
    }

    private mutating func write(_ line: LogLine, to frames: inout ByteBuffer) {
        let time: String = timestamps ? line.time.rfc3339 + " " : ""
        let prefix: [UInt8] = details ? self.prefix(of: line) : []
        // Clients split at newlines; a line without one would swallow the next line's details.
        let needsEnd: Bool = (details || timestamps) && line.text.last != UInt8(ascii: "\n")
        let length: Int = time.utf8.count + prefix.count + line.text.count + (needsEnd ? 1 : 0)
        if !isRaw { StreamFrame.writeHeader(line.stream == .stdout ? .output : .error, length: length, to: &frames) }
        if timestamps { frames.writeString(time) }
        frames.writeBytes(prefix)
        frames.writeBytes(line.text)
        if needsEnd { frames.writeInteger(UInt8(ascii: "\n")) }
    }

    private mutating func prefix(of line: LogLine) -> [UInt8] {
        let origin = Origin(task: line.task, node: line.node, keptName: line.keptName, isNotice: line.stream == .notice)
        if let prefix = known[origin] { return prefix }
        if known.count >= Self.knownOrigins { known = [:] }
        origins += 1
        let whole: String = attributes(of: line) + " "
        let reference: String = "swarm.ref=\(origins)"
        known[origin] = Array((refers ? reference + " " : whole).utf8)
        return Array((refers ? reference + "," + whole : whole).utf8)
    }

    /// The attributes from which `docker service logs` gets the task and node. It rejects lines without them.
    private func attributes(of line: LogLine) -> String {
        var attributes = ["com.docker.swarm.node.id=\(line.node?.description ?? "")"]
        if let service { attributes.append("com.docker.swarm.service.id=\(service)") }
        attributes.append("com.docker.swarm.task.id=\(line.task)")
        // The name comes from a node, and must not add attributes.
        let name = line.keptName.utf8.filter { $0.isLetterOrDigit || "-_./:".utf8.contains($0) }
        if !name.isEmpty { attributes.append("swarm.name=" + String(decoding: name, as: UTF8.self)) }
        if line.stream == .notice { attributes.append("swarm.notice=1") }
        return attributes.joined(separator: ",")
    }
}
