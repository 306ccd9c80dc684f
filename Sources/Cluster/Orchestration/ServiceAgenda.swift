import ClusterModel
import ClusterState
import Primitives

/// An agenda of services, used by most loops.
struct ServiceAgenda: Sendable {
    private var agenda = Agenda<ServiceID>()

    /// The services to check, sorted. Adding or removing a node affects every service.
    ///
    /// - Parameters:
    ///   - isNodeNews: whether a change of a node may affect the service.
    ///   - isNews: whether a task change may affect its service. A check takes time proportional to the service's
    ///     tasks, and each task changes half a dozen times before it runs.
    mutating func take(
        _ tables: ClusterTables, _ changes: [StateChange]?, now: Timestamp,
        isNodeNews: (ServiceID) -> Bool = { _ in true },
        isNews: (_ before: ClusterTask?, _ after: ClusterTask?) -> Bool = { _, _ in true }
    ) -> [ServiceID] {
        var touched: Set<ServiceID> = []
        var isEverything = changes == nil
        var hasOtherNode = false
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
            case (.node, _), (_, .node), (.cluster, _), (_, .cluster): isEverything = true
            default: break
            }
        }
        if isEverything || hasOtherNode {
            var all = tables.servicesWithTasks
            tables.services.forEachUnordered { all.insert($0.id) }
            touched.formUnion(isEverything ? all : all.filter(isNodeNews))
        }
        return agenda.take(touched, now: now)
    }

    mutating func repeatNextRun(_ service: ServiceID) { agenda.repeatNextRun(service) }
    mutating func wake(_ service: ServiceID, at time: Timestamp?) { agenda.wake(service, at: time) }
    var nextWake: Timestamp? { agenda.nextWake }
}
