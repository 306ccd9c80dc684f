public import ClusterModel
public import Primitives

/// A state change as shown to users: the object, the action, and the relevant attributes.
///
/// It holds names and states, never the content of a secret or a config.
public struct ClusterEvent: Hashable, Sendable {
    public enum Kind: String, Hashable, Sendable, CaseIterable {
        case service, node, secret, config, network, task
    }

    public enum Action: String, Hashable, Sendable, CaseIterable {
        case create, update, remove
    }

    public var kind: Kind
    public var action: Action
    private var object: UInt128
    private var name: String
    private var details: [String: String] = [:]
    public var labels: [String: String]
    /// When the change was applied, by the clock of the manager that reports it.
    public var time: Timestamp

    /// - Parameter roster: the roster after the change.
    /// - Returns: nil for changes that matter only to managers and agents.
    public init?(_ change: StateChange, in roster: Roster, at time: Timestamp) {
        guard let object = change.after ?? change.before, let subject = Subject(object) else { return nil }
        (kind, self.object, name, labels) = (subject.kind, subject.id, subject.name, subject.labels)
        self.time = time
        if case .task(let task) = object { details = ClusterEvent.place(of: task, in: roster) }
        switch (change.before, change.after) {
        case (nil, _): action = .create
        // Users saw the remove event when the network was marked as removed; its final deletion is no event.
        case (.network(let before), nil) where before.isRemoved: return nil
        case (.network(let before), .network(let after)) where after.isRemoved && !before.isRemoved: action = .remove
        case (_, nil): action = .remove
        case (let before?, let after?):
            action = .update
            let differences = ClusterEvent.differences(before, after)
            // Observations and allocations that change no attribute are no events.
            if differences.isEmpty, before.meta.specVersion == after.meta.specVersion { return nil }
            details.merge(differences) { $1 }
        }
        if case .task(let task) = object, action != .update { details["state"] = task.status.state.name }
    }

    /// Whether a task change produces an event. Much cheaper than trying to create one.
    public static func isEvent(_ before: ClusterTask, _ after: ClusterTask) -> Bool {
        before.status.state != after.status.state || before.desiredState != after.desiredState
            || before.status.isServing != after.status.isServing || before.meta.specVersion != after.meta.specVersion
    }

    // Formatted on demand: most events of a busy cluster are never read.

    public var id: String { Identifier<Never>(value: object).description }
    /// `name`, plus `X.old` and `X.new` for each field that an update changed.
    public var attributes: [String: String] { details.merging(["name": name]) { $1 } }

    private struct Subject {
        var kind: Kind
        var id: UInt128
        var name: String
        var labels: [String: String]

        init?(_ object: ClusterObject) {
            switch object {
            case .cluster, .revision, .certificate, .user, .stack, .audit, .volume, .deployment, .history: return nil
            case .node(let node): self.init(.node, node.id.value, node.hostname, node.spec.labels)
            case .service(let it): self.init(.service, it.id.value, it.spec.name, it.spec.labels)
            case .task(let task): self.init(.task, task.id.value, task.name, task.spec.container.labels)
            case .network(let it): self.init(.network, it.id.value, it.spec.name, it.spec.labels)
            case .secret(let secret): self.init(.secret, secret.id.value, secret.name, secret.labels)
            case .config(let config): self.init(.config, config.id.value, config.name, config.labels)
            }
        }

        private init(_ kind: Kind, _ id: UInt128, _ name: String, _ labels: [String: String]) {
            (self.kind, self.id, self.name, self.labels) = (kind, id, name, labels)
        }
    }

    private static func place(of task: ClusterTask, in roster: Roster) -> [String: String] {
        var place = ["service": task.serviceName, "serviceid": task.serviceID.description]
        if let node = task.nodeID {
            place["nodeid"] = node.description
            place["node"] = roster.nodes[node]?.hostname ?? ""
        }
        return place
    }

    private static func differences(_ before: ClusterObject, _ after: ClusterObject) -> [String: String] {
        var found: [String: String] = [:]
        func compare(_ name: String, _ old: String, _ new: String) {
            if old != new { (found["\(name).old"], found["\(name).new"]) = (old, new) }
        }
        switch (before, after) {
        case (.service(let old), .service(let new)):
            compare("image", old.spec.task.container.image, new.spec.task.container.image)
            compare("replicas", old.spec.mode.replicas, new.spec.mode.replicas)
            if let change = new.autoscale, change != old.autoscale { found["autoscale"] = change.message }
            compare("asleep", "\(old.isAsleep)", "\(new.isAsleep)")
            compare("updatestate", old.update?.state.name ?? "", new.update?.state.name ?? "")
        case (.node(let old), .node(let new)):
            compare("availability", "\(old.spec.availability)", "\(new.spec.availability)")
            compare("role", "\(old.spec.role)", "\(new.spec.role)")
            compare("state", "\(old.status.state)", "\(new.status.state)")
            if old.status.state == new.status.state { compare("message", old.status.message, new.status.message) }
            compare("manager", old.manager?.address ?? "", new.manager?.address ?? "")
        case (.task(let old), .task(let new)):
            compare("state", old.status.state.name, new.status.state.name)
            compare("desiredstate", old.desiredState.name, new.desiredState.name)
            compare("serving", "\(old.status.isServing)", "\(new.status.isServing)")
            if let code = new.status.container?.exitCode, !found.isEmpty { found["exitcode"] = "\(code)" }
            if !new.status.error.isEmpty, !found.isEmpty { found["error"] = new.status.error }
            if new.status.quotedBytes != 0, !found.isEmpty {
                found[ClusterEvent.quotedBytes] = "\(new.status.quotedBytes)"
            }
        default: break
        }
        return found
    }
}

extension ServiceMode {
    fileprivate var replicas: String {
        switch self {
        case .replicated(let count), .replicatedJob(let count, _): "\(count)"
        case .global, .globalJob: ""
        }
    }
}

extension ClusterEvent {
    /// The attribute with the `TaskStatus.quotedBytes` of the attribute `error`.
    public static let quotedBytes = "error.quoted"
}
