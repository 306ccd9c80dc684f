import AccessSchema
import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// The changes that a deployment would make.
package struct StackPreview: Encodable {
    enum Action: String, Encodable {
        case create, update, remove
        case none
    }

    /// A network, secret or config that would change, or that differs from the files but cannot be changed.
    struct Object: Encodable, Hashable {
        /// `network`, `secret`, `config` or `repository`.
        var kind: String
        var name: String
        var action: Action
        var note: String?

        private enum CodingKeys: String, CodingKey {
            case kind = "Kind"
            case name = "Name"
            case action = "Action"
            case note = "Note"
        }
    }

    package struct Service: Encodable, Hashable {
        package var name: String
        var action: Action
        var changes: [FieldChange] = []
        package var notes: [String] = []
        /// Whether the image must be built or pushed first, so that it is unknown whether it changes.
        var awaitsImage = false
        /// The managers' trial placement; nil if the tasks would not change or the trial failed.
        var trial: Docker.TrialOutcome?

        private enum CodingKeys: String, CodingKey {
            case name = "Name"
            case action = "Action"
            case changes = "Changes"
            case notes = "Notes"
            case trial = "Tasks"
        }
    }

    package var stack: String
    var objects: [Object] = []
    /// The services to remove, then the others in deployment order.
    package var services: [Service] = []
    /// Whether a secret or config with a fixed name has another content.
    var hasChangedPayload = false
    /// See ``DeploymentReview/notices``. They are printed as warnings, not among the ``lines``.
    var notices: [String] = []
    /// The refusals that no object's or service's notes contain.
    var refusals: [String] = []
    /// See ``HeldImages/notes``.
    var heldImages: [String] = []
    /// They stop the deployment unless the user accepts them.
    package var losses: [DeploymentLoss] = []
    /// Set if the stack's policy refuses the caller a part of the plan.
    var verdict: PolicyVerdict?

    package var hasChanges: Bool {
        objects.contains { $0.action != .none } || services.contains { $0.action != .none || $0.awaitsImage }
    }

    /// Whether the deployment would be refused, or the managers would reject one of its services, whatever ``losses``
    /// the user accepts.
    package var isRefused: Bool {
        hasChangedPayload || verdict != nil || !refusals.isEmpty
            || services.contains { $0.trial?.Refusal != nil }
    }

    /// The obstacles that remain if a container gives up its volume or port.
    private static let lastingFilters: Set = ["resources", "constraints", "platforms", "maxReplicas", "paths"]

    /// The reasons for which a new stack would be refused, or one of its services would find too few nodes.
    package var obstacles: [String] {
        let unplaced = services.compactMap { service -> String? in
            guard let trial = service.trial else { return nil }
            if let refusal = trial.Refusal { return "service \(service.name): \(refusal)" }
            let lasting = trial.Obstacles.filter { Self.lastingFilters.contains($0.Filter) }
            guard trial.Nodes.values.reduce(trial.Kept, +) < trial.Tasks, !lasting.isEmpty else { return nil }
            return "service \(service.name) would find too few nodes: "
                + lasting.map(\.Explanation).joined(separator: "; ")
        }
        return refusals + (verdict?.lines ?? []) + unplaced
    }

    private enum CodingKeys: String, CodingKey {
        case stack = "Stack"
        case hasChanges = "HasChanges"
        case objects = "Objects"
        case services = "Services"
        case notices = "Notices"
        case refusals = "Refusals"
        case heldImages = "HeldImages"
        case notAllowed = "NotAllowed"
    }

    package func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode(stack, forKey: .stack)
        try fields.encode(hasChanges, forKey: .hasChanges)
        try fields.encode(objects, forKey: .objects)
        try fields.encode(services, forKey: .services)
        if !notices.isEmpty { try fields.encode(notices, forKey: .notices) }
        let reasons: [String] = refusals + losses.statements
        if !reasons.isEmpty { try fields.encode(reasons, forKey: .refusals) }
        if !heldImages.isEmpty { try fields.encode(heldImages, forKey: .heldImages) }
        try fields.encodeIfPresent(verdict?.findings, forKey: .notAllowed)
    }
}

// MARK: - Text

extension StackPreview {
    /// The ``losses``, for a reader who is not asked about them.
    package var lossLines: [String] {
        losses.statements.flatMap { "The deployment would stop: \($0)".split(separator: "\n").map(String.init) }
    }

    /// The human-readable preview, except for its losses.
    package var lines: [String] {
        guard hasChanges || verdict != nil || !refusals.isEmpty || objects.contains(where: { $0.note != nil }) else {
            return ["Nothing would change in stack \(stack)."] + heldImages
        }
        var lines = objects.map { object in
            "\(object.action.sign) \(object.kind) \(object.name)" + (object.note.map { ": " + $0 } ?? "")
        }
        for service in services where service.action != .none || !service.notes.isEmpty { lines += service.lines }
        let unchanged = services.filter { $0.action == .none && !$0.awaitsImage }.map(\.name)
        if !unchanged.isEmpty { lines.append("Unchanged: " + unchanged.joined(separator: ", ")) }
        lines += heldImages
        return lines + refusals.map { "The deployment would be refused: \($0)" } + (verdict?.lines ?? [])
    }
}

extension StackPreview.Action {
    fileprivate var sign: String {
        switch self {
        case .create: "+"
        case .update: "~"
        case .remove: "-"
        case .none: " "
        }
    }
}

extension StackPreview.Service {
    fileprivate var lines: [String] {
        var heading = "\(action.sign) service \(name)"
        if action == .update, let trial, trial.Refusal == nil {
            heading +=
                trial.Replaced == 0
                ? ": no task is restarted" : ": \(trial.Replaced) of \(trial.Kept + trial.Replaced) tasks are replaced"
        }
        let rows = changes.map { change in
            switch (change.old, change.new) {
            case (let old?, let new?): [change.field, "\(old) → \(new)"]
            case (nil, let new?): [change.field, action == .create ? new : "+ \(new)"]
            default: [change.field, "- \(change.old ?? "")"]
            }
        }
        let details = TextTable(rows: rows).lines(width: nil) + notes + (trial?.lines ?? [])
        return [heading] + details.map { "    " + $0 }
    }
}

extension Docker.TrialOutcome {
    /// Describes where the tasks would run, and why the others cannot be placed.
    fileprivate var lines: [String] {
        if let reason = Refusal { return ["would be refused: \(reason)"] }
        let placed = Nodes.values.reduce(0, +)
        var lines: [String] = []
        if placed > 0 {
            let places = Nodes.sorted { $0.key < $1.key }.map { "\($0.key) \($0.value)" }
            lines.append(
                "\(placed) new \(placed == 1 ? "task finds a node" : "tasks find nodes"): \(places.joined(separator: ", "))"
            )
        }
        let missing = Tasks - Kept - placed
        if missing > 0 {
            lines.append("\(missing) of \(Tasks) tasks would find no node:")
            lines += Obstacles.isEmpty ? ["  there is none"] : Obstacles.map { "  " + $0.Explanation }
        } else if Tasks == 0, !Obstacles.isEmpty {
            lines.append("no node would get a task:")
            lines += Obstacles.map { "  " + $0.Explanation }
        }
        if !ObstaclesBesideOldTasks.isEmpty {
            lines.append("start-first: new tasks would wait, as there is no room for them besides the old ones:")
            lines += ObstaclesBesideOldTasks.map { "  " + $0.Explanation }
        }
        return lines
    }
}
