public import ClusterModel
package import ClusterState
public import NodeExchange
public import Primitives

/// Asks nodes for the logs of a ``KeptLogSelection``.
public struct KeptLogQuery: Hashable, Sendable {
    /// In a larger cluster, only a request with a period or for builds goes to nodes that have none of its tasks.
    private static let nodesAlwaysAsked = 20

    /// The nodes to ask besides those of the known tasks.
    public var nodes: [NodeID] = []
    public var selection = KeptLogSelection.blank

    package init(nodes: [NodeID] = [], selection: KeptLogSelection = KeptLogSelection.blank) {
        self.nodes = nodes
        self.selection = selection
    }
}

extension KeptLogQuery {
    /// Nil for a scope that is neither a service nor a whole stack.
    package init?(_ scope: LogScope, isOfBuilds: Bool, hasPeriod: Bool, in tables: ClusterTables) {
        self.init()
        selection.isOfBuilds = isOfBuilds
        switch scope {
        case .service(let id): selection.services = [id]
        case .cluster(let name?, nil, _):
            (selection.stack, selection.services) = (name, LogScope.services(of: name, in: tables))
            selection.foreignServices = tables.services.sorted.filter {
                $0.spec.task.stack == name && $0.spec.stack != name
            }.map(\.id)
            if !hasPeriod { selection.stackSince = Self.beginning(ofStack: name, in: tables) ?? .zero }
        case .cluster: return nil
        }
        guard hasPeriod || isOfBuilds || tables.nodes.count <= Self.nodesAlwaysAsked else { return }
        nodes = Self.keepers(in: tables) { isOfBuilds ? $0.manager != nil : hasPeriod || $0.status.state == .ready }
    }

    /// Selects one of the stack's services, which may be removed, as a hook is.
    ///
    /// - Returns: its tasks that the managers still know.
    package mutating func narrow(to service: ServiceID, in tables: ClusterTables) -> [ClusterTask] {
        (selection.onlyService, selection.stackSince) = (service, .zero)
        let tasks = tables.tasks(of: service).filter { task in
            tables.services[service] == nil ? task.spec.stack == selection.stack : selection.services.contains(service)
        }
        nodes += tasks.compactMap(\.nodeID)
        if nodes.isEmpty { nodes = Self.keepers(in: tables) { $0.status.state == .ready } }
        return tasks
    }

    private static func keepers(in tables: ClusterTables, where isWanted: (Node) -> Bool) -> [NodeID] {
        tables.nodes.sorted.filter(isWanted).map(\.id)
    }

    /// When the stack's first deployment began, which separates it from a removed stack of the same name. Nil if it
    /// has no services, unless a deployment is creating it or has failed to.
    package static func beginning(ofStack name: String, in tables: ClusterTables) -> Timestamp? {
        let deployments = tables.deployments(ofStack: name)
        guard let first = tables.services(ofStack: name).map(\.meta.createdAt).min() else {
            guard let last = deployments.last, last.phase != .succeeded else { return nil }
            let isRemoved = tables.history.sorted.contains {
                $0.stack == name && $0.kind == HistoryEntry.deploymentKind && $0.began > last.meta.createdAt
            }
            return isRemoved ? nil : last.meta.createdAt
        }
        return min(first, deployments.first { !$0.isFinished || $0.since >= first }?.meta.createdAt ?? first)
    }
}

extension ClusterPort {
    /// The last lines of an ended task for the history, also if the managers have forgotten it.
    public func lastLines(of task: ClusterTask) async throws -> [String] {
        var options = LogOptions(tail: HistoryLimits.logLines)
        options.kept = KeptLogQuery(nodes: task.nodeID.map { [$0] } ?? [])
        options.kept?.selection.services = [task.serviceID]
        var lines: [String] = []
        for try await batch in logs(of: [task.id], following: nil, options: options) {
            for line in batch {
                var text = String(decoding: line.text, as: UTF8.self)
                if text.last?.isNewline == true { text.removeLast() }
                // The manager's notice about an unreachable node names no task if it knows none there.
                if line.stream == .notice, line.task.value == 0 { throw Failure(.unavailable, text) }
                guard line.task == task.id else { continue }
                lines.append(text)
                if lines.count == HistoryLimits.logLines { return lines }
            }
        }
        return lines
    }
}
