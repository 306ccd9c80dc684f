import Access
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import Primitives

/// Docker's event filters.
struct EventFilter: Sendable {
    private let filters: Filters
    let rights: Rights
    let lists: InheritedLists

    /// The types of cluster events; `nodeSubjects` has the types of a node's local events.
    private static let clusterSubjects = Set(ClusterEvent.Kind.allCases.map(\.rawValue))
    private static let nodeSubjects: Set = ["container", "daemon", "image", "network", "plugin", "volume"]

    init(_ query: Query, for rights: Rights, in tables: ClusterTables?) throws(Failure) {
        lists = InheritedLists(rights == .administrator ? nil : tables)
        self.rights = rights
        let subjects = EventFilter.clusterSubjects.union(EventFilter.nodeSubjects)
        filters = try Filters(query, allowed: subjects.union(["event", "label", "scope", "type"]))
    }

    var wantsCluster: Bool { wants("swarm", EventFilter.clusterSubjects) }
    var wantsNode: Bool { wants("local", EventFilter.nodeSubjects) }

    private func wants(_ scope: String, _ kinds: Set<String>) -> Bool {
        filters.allowsExact("scope", scope) && filters.allows("type", where: kinds.contains)
    }

    /// - Parameter labels: the labels of the event's object.
    func allows(_ event: Docker.Event, labels: [String: String]) -> Bool {
        filters.allowsExact("type", event.Type) && filters.allowsExact("scope", event.scope)
            // `exec_create: sh` and `health_status: healthy` also match by the part before the colon.
            && filters.allows("event") { event.Action == $0 || event.Action.hasPrefix($0 + ":") }
            && filters.allowsLabels("label", rights.shown(labels))
            && EventFilter.clusterSubjects.union(EventFilter.nodeSubjects).allSatisfy { subject in
                filters.allows(subject) { EventFilter.isAbout(event, subject, $0) }
            }
    }

    /// Matches the event's object by id or name. Task events also match by service and node, container events by image.
    private static func isAbout(_ event: Docker.Event, _ subject: String, _ wanted: String) -> Bool {
        let attributes = event.Actor.Attributes
        if event.Type == subject { return event.Actor.ID.hasPrefix(wanted) || attributes["name"] == wanted }
        if subject == "image", event.Type == "container" {
            let image = attributes["image"] ?? ""
            return image == wanted || image.hasPrefix(wanted + ":")
        }
        guard event.Type == "task", let id = attributes[subject + "id"] else { return false }
        return id.hasPrefix(wanted) || attributes[subject] == wanted
    }
}

extension Docker.Event {
    init(_ event: ClusterEvent) {
        self.init(
            type: event.kind.rawValue, action: event.action.rawValue, id: event.id, attributes: event.attributes,
            nanoseconds: event.time.nanoseconds)
    }

    init(_ event: NodeEvent) {
        self.init(
            type: event.kind, action: event.action, id: event.id, attributes: event.attributes, scope: "local",
            nanoseconds: event.time.nanoseconds)
        guard ["container", "image"].contains(event.kind) else { return }
        (status, self.id) = (event.action, event.id)
        from = event.kind == "container" ? event.attributes["image"] : nil
    }
}
