import DockerSchema

/// The unchanging part of a take-over's journal: what moves, and the settings that stopping removes from Docker's specs.
struct MigrationRecord: Codable, Hashable {
    static let currentVersion = 1

    /// A machine, by its node ID on each side.
    struct Place: Codable, Hashable {
        var docker: String
        var here: String
    }

    struct Volume: Codable, Hashable {
        var place: Place
        var dockerName: String
        /// Differs from `dockerName` for an anonymous volume.
        var name: String
        var labels: [String: String] = [:]
        /// Its size when the take-over began, if that is known.
        var bytes: Int64?
    }

    /// An anonymous volume, which Docker would delete together with its task.
    struct HeldVolume: Codable, Hashable {
        var node: String
        var name: String
    }

    /// An anonymous volume that the service mounts by name after the take-over, on both sides.
    struct AddedMount: Codable, Hashable {
        var target: String
        var dockerName: String
        var name: String
    }

    struct Service: Codable, Hashable {
        /// Docker's ID.
        var id: String
        var name: String
        /// Nil unless the service is replicated.
        var replicas: UInt64?
        var constraints: [String] = []
        var ports: [Docker.PortConfig] = []
        /// `ports` with the numbers that Docker has chosen.
        var assignedPorts: [Docker.PortConfig] = []
        /// Tasks that ran on Docker. A start waits for no more, so that a service that was broken does not block it.
        var running = 0
        /// Whether it has run to its end. Docker's service is then left alone, because an update would run it again.
        var isFinished = false
        /// The machines with its data, to which a start confines it.
        var homes: [Place] = []
        var addedMounts: [AddedMount] = []
        /// Drivers of volumes that were created apart from the service, by the mount's source.
        var drivers: [String: Docker.Driver] = [:]

        /// A finished service gets no replicas here. Other modes cannot exist without running.
        var existsHere: Bool { !isFinished || replicas != nil }
    }

    var version = MigrationRecord.currentVersion
    /// The ID of Docker's swarm.
    var swarm: String
    var stacks: [String]
    var renamedNodes: [String: String] = [:]
    var services: [Service] = []
    var volumes: [Volume] = []
    var heldVolumes: [HeldVolume] = []
    /// Set if the stacks are Compose's projects. `swarm` is then no swarm's ID, so `migrate docker` skips the record.
    var compose: ComposeRecord?

    var rules: any SourceRules { compose ?? SwarmRules(record: self) }
    /// The volumes that are copied.
    var copies: [Volume] { volumes.filter(rules.needsCopy) }
}

/// How far a migration has come. The journal enters a phase before its first step, and each step can be repeated.
enum MigrationPhase: String, CaseIterable {
    /// Docker has the data. Its services stop, and their volumes are copied.
    case stopping
    /// This cluster has the data. Its services start.
    case starting
    case moved
    /// This cluster has the data. Its services stop, and Docker's volumes are overwritten.
    case returning
    /// Docker has the data. Its services start.
    case restarting

    /// Returns the phase in which `--take-over` continues; nil if `--back` must finish first.
    var forward: MigrationPhase? {
        switch self {
        case .stopping, .starting, .moved: self
        case .returning: .starting
        case .restarting: nil
        }
    }

    /// Whether Docker's volumes are outdated, so that `--back` must copy.
    var hasDataHere: Bool { [.starting, .moved, .returning].contains(self) }

    /// Describes the state, and the commands that lead on.
    func advice(_ stacks: [String]) -> String {
        let names = stacks.joined(separator: " ")
        let (over, back) = ("`--take-over \(names)`", "`--back \(names)`")
        return switch self {
        case .stopping: "Docker has the data of \(names), and may have stopped it. \(over) finishes, \(back) undoes"
        case .starting: "this cluster has the data of \(names), and starts it. \(over) finishes, \(back) undoes"
        case .moved: "\(names) has moved to this cluster. \(back) returns it"
        case .returning:
            "this cluster has the data of \(names), and may have stopped it. \(back) finishes, \(over) undoes"
        case .restarting: "Docker has the data of \(names), and starts it. \(back) finishes"
        }
    }
}
