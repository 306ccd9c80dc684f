import ClusterModel
internal import HashTreeCollections
import Primitives

/// For each service, one task of each of its recent specs. Further tasks share its memory wherever their values are
/// equal, however they were made or decoded. Sharing changes no value, so managers need not agree on it.
struct TaskTemplates: Sendable {
    /// Newest first. The spec of each keeps its encoding.
    private var templates: TreeDictionary<ServiceID, [ClusterTask]> = [:]
    /// The spec that the previous task came with, and its template. The tasks of a transaction have their spec in one
    /// box, which is thus compared only once.
    private var previous: (spec: Shared<TaskSpec>, template: ClusterTask)?

    /// The task's template; nil if its service has none with an equal spec.
    mutating func template(for task: ClusterTask) -> ClusterTask? {
        let spec = task.sharedSpec
        if let previous, previous.spec.place == spec.place, previous.template.serviceID == task.serviceID {
            return previous.template
        }
        guard let known = templates[task.serviceID],
            let found = known.first(where: { $0.sharedSpec.place == spec.place })
                ?? known.first(where: { $0.sharedSpec == spec })
        else { return nil }
        previous = (spec, found)
        return found
    }

    /// Makes a template of a task that has none.
    mutating func add(_ task: ClusterTask) -> ClusterTask {
        var template = task
        template.sharedSpec = task.sharedSpec.preEncoded
        let older = (templates[task.serviceID] ?? []).prefix(StateLimits.sharedSpecsPerService - 1)
        templates[task.serviceID] = [template] + older
        return template
    }

    mutating func remove(_ service: ServiceID) {
        templates[service] = nil
        previous = nil
    }
}
