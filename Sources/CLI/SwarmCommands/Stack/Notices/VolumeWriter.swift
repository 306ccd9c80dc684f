import DockerSchema

/// The traits of a service that tell its renaming from a second program on the same volume. Pure.
struct VolumeWriter {
    /// The last part of the image's repository: `postgres`.
    private let image: String
    private let taggedImage: String
    private let environment: Set<String>
    private let command: [String]
    private let runsOnce: Bool
    private let isBind: Bool
    private let targets: Set<String>

    /// - Parameter volume: as ``VolumeSuccession`` names it.
    init(_ spec: Docker.ServiceSpec, of volume: String) {
        let container = spec.TaskTemplate?.ContainerSpec
        taggedImage = StackImage(container?.Image ?? "").name
        environment = Set(container?.Env ?? [])
        image = String((taggedImage.split(separator: "/").last ?? "").prefix { $0 != ":" })
        command = (container?.Command ?? []) + (container?.Args ?? [])
        runsOnce = spec.Mode?.ReplicatedJob != nil || spec.Mode?.GlobalJob != nil
        let mounts = (container?.Mounts ?? []).filter { $0.storeName == volume }
        isBind = mounts.contains { $0.mountType == "bind" }
        targets = Set(mounts.map(\.dataTarget))
    }

    /// Whether both may run the same program. In doubt they do: a renaming often comes with a new tag, new options, or
    /// a compatible image such as `mariadb` for `mysql`.
    ///
    /// - Parameter isNextVersion: whether the files also contain deployed services, and so are no mere addition.
    func mayBeSame(as other: VolumeWriter, isNextVersion: Bool) -> Bool {
        let isRelated = image.hasPrefix(other.image) || other.image.hasPrefix(image)
        if isRelated, command == other.command { return true }
        // Different programs often work on one folder of the node, each at its own path.
        if isBind, !isRelated, targets.isDisjoint(with: other.targets) { return false }
        if runsOnce != other.runsOnce { return false }
        if isNextVersion || !environment.isEmpty && environment == other.environment { return true }
        guard isRelated else {
            return !targets.isDisjoint(with: other.targets) || !command.isEmpty && command == other.command
        }
        guard taggedImage == other.taggedImage, let own = program, let others = other.program else { return true }
        return other.command.contains { $0.contains(own) } || command.contains { $0.contains(others) }
    }

    /// The executable's name; nil if the image or a script file chooses it.
    private var program: String? {
        guard let first = command.first, !first.hasPrefix("-"), !command.contains(where: { $0.hasSuffix(".sh") }) else {
            return nil
        }
        return first.split(separator: "/").last.map { String($0) }
    }
}
