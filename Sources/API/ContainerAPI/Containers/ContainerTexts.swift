import DockerSchema
package import EnginePorts
import Primitives

extension ContainerState {
    /// Whether the container is running, paused or waiting for a restart. Only `force` removes it then.
    package var isActive: Bool { [.running, .paused, .restarting].contains(phase) }

    /// The status as `docker ps` shows it: `Up 3 minutes (healthy)`.
    func text(at now: Timestamp) -> String {
        let age = startedAt.map { (now - $0).inWords } ?? ""
        let end = finishedAt.map { (now - $0).inWords } ?? ""
        switch phase {
        case .created: return "Created"
        case .running:
            var words: [String] = []
            if let status = health?.Status, status != "none" {
                words.append(status == "starting" ? "health: starting" : status)
            }
            if isReady == false { words.append("not ready") }
            return "Up \(age)" + (words.isEmpty ? "" : " (\(words.joined(separator: ", ")))")
        case .paused: return "Up \(age) (Paused)"
        case .restarting: return "Restarting (\(exitCode)) \(end) ago"
        case .removing: return "Removal In Progress"
        case .exited: return "Exited (\(exitCode)) \(end) ago"
        case .dead: return "Dead"
        }
    }
}

extension ContainerDetails {
    package var labels: [String: String] { definition.config.Labels ?? [:] }
    package var networkMode: String { definition.HostConfig?.NetworkMode.flatMap { $0.isEmpty ? nil : $0 } ?? "bridge" }

    /// The command as one line. Arguments that contain spaces are quoted.
    var commandLine: String {
        let arguments = command.dropFirst().map { $0.contains(" ") ? "'\($0)'" : $0 }
        return ([command.first ?? ""] + arguments).joined(separator: " ")
    }

    /// Bindings by port (`80/tcp`); nil for a port that is exposed but not published. Empty unless the container is
    /// active.
    var allPorts: [String: [Docker.PortBinding]?] {
        guard state.isActive else { return [:] }
        var all: [String: [Docker.PortBinding]?] = [:]
        for port in (definition.config.ExposedPorts ?? [:]).keys { all[port] = .some(nil) }
        for (port, bindings) in ports { all[port] = bindings }
        return all
    }
}

/// A container port, such as `80/tcp`.
struct ContainerPortName: Hashable, Comparable {
    var number: UInt16
    var transport: String

    init(number: UInt16, transport: String) {
        self.number = number
        self.transport = transport
    }

    /// The protocol defaults to tcp.
    init?(_ text: some StringProtocol) {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count <= 2, let number = UInt16(parts[0]) else { return nil }
        self.init(number: number, transport: parts.count == 2 ? parts[1].lowercased() : "tcp")
    }

    static func < (a: Self, b: Self) -> Bool { (a.number, a.transport) < (b.number, b.transport) }
}

extension Docker.MountPoint {
    init(_ mount: ContainerMount) {
        self.init(
            mountType: mount.kind, Source: mount.source, Destination: mount.target, RW: !mount.isReadOnly)
        Mode = mount.isReadOnly ? "ro" : mount.kind == "volume" ? "z" : ""
        Propagation = mount.propagation
        if mount.kind == "volume" {
            Name = mount.name
            Driver = mount.driver
        }
    }
}
