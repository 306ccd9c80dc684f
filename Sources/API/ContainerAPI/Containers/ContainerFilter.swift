import DockerSchema
import EngineCore
import EnginePorts
import Primitives

/// The query and filters of `GET /containers/json`.
struct ContainerFilter {
    /// Filter values that the caller has to resolve first.
    struct Limits {
        /// Allowed image ids; nil allows all.
        var ancestors: Set<String>?
        /// Allowed container ids; nil allows all.
        var ids: Set<String>?
        /// The positions of the `before` and `since` containers in the list of all containers, which is sorted newest
        /// first.
        var older: Int?
        var newer: Int?
    }

    let ancestors: [String]
    let before: [String]
    let since: [String]
    /// nil means no limit.
    let limit: Int?
    private let filters: Filters
    private let includesEnded: Bool
    private let isTask: Bool?
    private let exitCodes: [Int32]
    private let exposed: [PortRange]
    private let published: [PortRange]
    private let hasName: (String) -> Bool

    private static let keys: Set = [
        "ancestor", "annotation", "before", "exited", "expose", "health", "id", "is-task", "isolation", "label",
        "name", "network", "publish", "since", "status", "volume",
    ]

    /// - Throws: ``Failure`` with code `invalidArgument`, naming the filter.
    init(_ query: Query) throws(Failure) {
        filters = try Filters(query, allowed: ContainerFilter.keys)
        ancestors = filters["ancestor"]
        before = query.all("before").filter { !$0.isEmpty } + filters["before"]
        since = query.all("since").filter { !$0.isEmpty } + filters["since"]
        limit = try query.number("limit").flatMap { $0 > 0 ? $0 : nil }
        // The parameters `before` and `since` include exited containers; the filters of the same names do not.
        includesEnded =
            query.flag("all") || limit != nil || query["before"] != nil || query["since"] != nil
            || !filters["status"].isEmpty
        isTask = try filters.boolean("is-task")
        hasName = filters.pattern("name")
        var codes: [Int32] = []
        for text in filters["exited"] {
            guard let code = Int32(text) else { throw ContainerFilter.refusal("exited", text) }
            codes.append(code)
        }
        exitCodes = codes
        exposed = try ContainerFilter.ports("expose", filters)
        published = try ContainerFilter.ports("publish", filters)
        for status in filters["status"] where ContainerState.Phase(rawValue: status) == nil {
            throw ContainerFilter.refusal("status", status)
        }
        for health in filters["health"] where !["starting", "healthy", "unhealthy", "none"].contains(health) {
            throw ContainerFilter.refusal("health", health)
        }
    }

    private static func refusal(_ key: String, _ value: String) -> Failure {
        Failure(.invalidArgument, "invalid filter '\(key)=\(value)'")
    }

    private static func ports(_ key: String, _ filters: Filters) throws(Failure) -> [PortRange] {
        var ranges: [PortRange] = []
        for text in filters[key] {
            guard let range = PortRange(text) else { throw refusal(key, text) }
            ranges.append(range)
        }
        return ranges
    }

    /// The ids of the containers that the `id` filters name; nil without such a filter. As in Docker, an ambiguous
    /// prefix matches nothing.
    func ids(in all: [ContainerDetails]) -> Set<String>? {
        guard !filters["id"].isEmpty else { return nil }
        let found = filters["id"].compactMap { wanted in
            let matches = all.filter { $0.id.hasPrefix(wanted) }
            return !wanted.isEmpty && matches.count == 1 ? matches[0].id : nil
        }
        return Set(found)
    }

    /// - Parameter index: the container's index in the list of all containers.
    func allows(_ container: ContainerDetails, at index: Int, _ limits: Limits) -> Bool {
        let state = container.state
        guard filters.allowsLabels("annotation", container.definition.HostConfig?.Annotations ?? [:]) else {
            return false
        }
        return (includesEnded || state.isActive)
            && limits.older.map { index > $0 } ?? true && limits.newer.map { index < $0 } ?? true
            && limits.ancestors?.contains(container.imageID) ?? true
            && (hasName(container.name) || hasName("/" + container.name))
            && limits.ids?.contains(container.id) ?? true && filters.allowsLabels("label", container.labels)
            && filters.allowsExact("status", state.phase.rawValue)
            && filters.allowsExact("health", state.health?.Status ?? "none")
            && filters.allowsExact("isolation", "default")
            && isTask ?? container.isTask == container.isTask
            && (exitCodes.isEmpty || !state.isActive && state.finishedAt != nil && exitCodes.contains(state.exitCode))
            && allowsPlaces(of: container)
    }

    private func allowsPlaces(of container: ContainerDetails) -> Bool {
        filters.allows("volume") { wanted in
            container.mounts.contains { [$0.name.isEmpty ? $0.source : $0.name, $0.target].contains(wanted) }
        }
            && filters.allows("network") { wanted in
                !wanted.isEmpty
                    && container.networks.contains {
                        $0.key == wanted || $0.value.NetworkID?.hasPrefix(wanted) ?? false
                    }
            } && (exposed.isEmpty && published.isEmpty || allowsPorts(of: container))
    }

    /// Matching either filter is enough. `publish` matches the host port, `expose` the container port.
    private func allowsPorts(of container: ContainerDetails) -> Bool {
        container.allPorts.contains { name, bindings in
            guard let port = ContainerPortName(name) else { return false }
            return exposed.contains { $0.contains(port) }
                || (bindings ?? []).contains { binding in
                    guard let number = UInt16(binding.HostPort ?? "") else { return false }
                    let place = ContainerPortName(number: number, transport: port.transport)
                    return published.contains { $0.contains(place) }
                }
        }
    }
}

/// `80`, `80/udp` or `8000-8080/tcp`.
private struct PortRange {
    let numbers: ClosedRange<UInt16>
    let transport: String

    init?(_ text: String) {
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        let ends = parts[0].split(separator: "-", omittingEmptySubsequences: false).map { UInt16($0) }
        guard ends.count <= 2, let first = ends.first ?? nil, let last = ends.last ?? nil, first <= last else {
            return nil
        }
        numbers = first...last
        transport = parts.count == 2 ? parts[1].lowercased() : "tcp"
    }

    func contains(_ port: ContainerPortName) -> Bool {
        port.transport == transport && numbers.contains(port.number)
    }
}
