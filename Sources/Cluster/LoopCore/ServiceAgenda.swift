public import ClusterModel
public import ClusterState
public import Primitives

/// An agenda of services, used by most loops.
public struct ServiceAgenda: Sendable {
    private var agenda = Agenda<ServiceID>()
    private var backlog = Backlog<ServiceID>()

    public init() {}

    /// The services to check, sorted.
    ///
    /// - Parameters:
    ///   - isUrgent: whether a rescan, or a change of nodes, must lead to a check of the service at once. The others
    ///     follow as a ``Backlog``, the last changed first.
    ///   - isRosterNews: whether an added or removed node, or a change of the cluster besides its spec, may affect the
    ///     service.
    ///   - isNodeNews: whether a change of a node may affect the service.
    ///   - isNews: whether a task change may affect its service. A check takes time proportional to the service's
    ///     tasks, and each task changes half a dozen times before it runs.
    public mutating func take(
        _ tables: ClusterTables, _ changes: [StateChange]?, now: Timestamp, isUrgent: (Service) -> Bool = { _ in true },
        isRosterNews: (ServiceID) -> Bool = { _ in true }, isNodeNews: (ServiceID) -> Bool = { _ in true },
        isNews: (_ before: ClusterTask?, _ after: ClusterTask?) -> Bool = { _, _ in true }
    ) -> [ServiceID] {
        var touched: Set<ServiceID> = []
        var isEverything = changes == nil
        var (hasOtherRoster, hasOtherNode) = (false, false)
        for change in changes ?? [] {
            switch (change.before, change.after) {
            case (.task(let before), .task(let after)):
                if isNews(before, after) { touched.insert(after.serviceID) }
            case (.task(let task), nil):
                if isNews(task, nil) { touched.insert(task.serviceID) }
            case (nil, .task(let task)):
                if isNews(nil, task) { touched.insert(task.serviceID) }
            case (.service(let service), _), (_, .service(let service)): touched.insert(service.id)
            case (.node(let before), .node(let after)): hasOtherNode = hasOtherNode || !before.takesTasks(like: after)
            case (.node, _), (_, .node): hasOtherRoster = true
            case (.cluster(let before), .cluster(let after)) where before.spec == after.spec: hasOtherRoster = true
            case (.cluster, _), (_, .cluster): isEverything = true
            default: break
            }
        }
        if isEverything || hasOtherRoster || hasOtherNode {
            var all = tables.servicesWithTasks
            tables.services.forEachUnordered { all.insert($0.id) }
            var later: [(version: UInt64, id: ServiceID)] = []
            for id in all {
                let isAffected = isEverything || hasOtherRoster && isRosterNews(id) || hasOtherNode && isNodeNews(id)
                guard isAffected else { continue }
                if let service = tables.services[id], !isUrgent(service) {
                    later.append((service.meta.version, id))
                } else {
                    touched.insert(id)
                }
            }
            backlog.add(later.sorted(by: >).map(\.id))
        }
        touched.formUnion(backlog.take { tables.taskCount(of: $0) })
        return agenda.take(touched, now: now)
    }

    public mutating func repeatNextRun(_ service: ServiceID) { agenda.repeatNextRun(service) }
    public mutating func wake(_ service: ServiceID, at time: Timestamp?) { agenda.wake(service, at: time) }
    public var nextWake: Timestamp? { backlog.isEmpty ? agenda.nextWake : .zero }
}
