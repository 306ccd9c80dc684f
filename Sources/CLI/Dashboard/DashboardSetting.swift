import DockerSchema
import SwarmClient

/// A group of a service's settings, as its page shows them. Pure.
struct DashboardSetting: Codable, Hashable {
    var title: String
    var lines: [String]

    /// Omits the groups that are empty.
    ///
    /// - Parameter networks: the names by ID.
    static func all(of task: Docker.TaskSpec?, networks: [String: String]) -> [DashboardSetting] {
        let container = task?.ContainerSpec
        let attached = (task?.Networks ?? []).compactMap(\.Target)
        let groups: [(String, [String]?)] = [
            ("Environment", container?.Env), ("Mounts", container?.Mounts?.map(line)),
            ("Networks", attached.map { networks[$0] ?? $0 }),
            ("Secrets", container?.Secrets?.compactMap(\.SecretName)),
            ("Configs", container?.Configs?.compactMap(\.ConfigName)), ("Limits", lines(task?.Resources?.Limits)),
            ("Reservations", lines(task?.Resources?.Reservations)), ("Constraints", task?.Placement?.Constraints),
        ]
        return groups.map { DashboardSetting(title: $0.0, lines: $0.1 ?? []) }.filter { !$0.lines.isEmpty }
    }

    private static func line(_ mount: Docker.Mount) -> String {
        let source = [mount.mountType ?? "volume", mount.Source].compactMap { $0 }.joined(separator: " ")
        return "\(mount.Target ?? ""): \(source)" + (mount.ReadOnly == true ? ", read-only" : "")
    }

    private static func lines(_ amounts: Docker.Resources?) -> [String] {
        var lines: [String] = []
        if let nano = amounts?.NanoCPUs, nano > 0 { lines.append("CPUs: \(Double(nano) / 1e9)") }
        if let bytes = amounts?.MemoryBytes, bytes > 0 { lines.append("Memory: \(Humanize.memory(bytes))") }
        if let count = amounts?.Pids, count > 0 { lines.append("Processes: \(count)") }
        return lines
    }
}
