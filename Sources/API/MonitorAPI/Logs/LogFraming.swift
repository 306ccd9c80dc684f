import ClusterModel
import EngineCore
import EnginePorts
import NIOCore
import Primitives

/// Formats a task's log line for Docker API clients.
struct LogFraming {
    var timestamps: Bool
    var details: Bool
    /// Whether to omit frame headers, as for terminal output.
    var isRaw: Bool
    /// Nil for the lines of several services.
    var service: ServiceID?

    func frame(_ line: LogLine) -> ByteBuffer {
        var payload: [UInt8] = []
        if timestamps { payload += Array((line.time.rfc3339 + " ").utf8) }
        if details { payload += Array((attributes(of: line) + " ").utf8) }
        payload += line.text
        // Clients split at newlines; a line without one would swallow the next line's details.
        if details || timestamps, payload.last != UInt8(ascii: "\n") { payload.append(UInt8(ascii: "\n")) }
        if isRaw { return ByteBuffer(bytes: payload) }
        return StreamFrame.frame(line.stream == .stdout ? .output : .error, payload)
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
