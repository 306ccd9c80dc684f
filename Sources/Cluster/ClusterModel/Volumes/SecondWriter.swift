import Primitives

/// The rule for a service that gets a volume, or a folder of the node, to which another service writes.
///
/// Deployments apply it before they write anything, and the managers to each request. Agents and leases only carry its
/// verdict out: they establish when the other writer has ended.
public enum SecondWriter {
    public enum Verdict: Hashable, Sendable {
        case shares
        /// Both run, and the user is told.
        case warns
        /// No task starts on a node while one of the other service runs there.
        case waits
        /// The deployment changes nothing.
        case isRefused
    }

    /// The other service's future, as the request or the cluster's state declares it.
    public enum Standing {
        /// It is removed, or gives the volume up.
        case leaving
        /// The client has checked the stack's running writers, and means both to run.
        case accepted
        /// It belongs to the stack, but not to the files that are deployed.
        ///
        /// `isNextVersion`: the files also contain deployed services, and so are no mere addition.
        case leftOut(isNextVersion: Bool)
        /// The request says nothing about it. Finding its use scans the cluster, so only twins ask for that.
        case unstated(use: () -> Use)
    }

    /// The cluster's knowledge of the other service's use of the volume.
    public struct Use {
        /// The service keeps its own data there.
        public var isOwner: Bool
        public var isProtected: Bool

        public init(isOwner: Bool, isProtected: Bool) { (self.isOwner, self.isProtected) = (isOwner, isProtected) }
    }

    public static func verdict(for new: VolumeWriter, beside other: VolumeWriter, _ standing: Standing) -> Verdict {
        switch standing {
        case .leaving: return .waits
        case .accepted: return .shares
        case .leftOut(let isNextVersion):
            return new.mayReplace(other, isNextVersion: isNextVersion) ? .isRefused : .warns
        case .unstated(let use):
            let areDatabases = new.servesDatabase && other.servesDatabase
            guard new.hasFiles(of: other) else { return .shares }
            let known = use()
            guard areDatabases || known.isOwner else { return .shares }
            // A twin may be meant to run beside the other, as with blue and green.
            return known.isProtected ? .waits : .warns
        }
    }
}

/// A service as the writer of one volume or folder.
public struct VolumeWriter: Sendable {
    private let container: ContainerSpec
    private let mode: ServiceMode
    private let source: String
    private let targets: Set<[Substring]>
    fileprivate let servesDatabase: Bool

    /// - Parameters:
    ///   - source: see ``WrittenStore/source``.
    ///   - servesDatabase: a known database server has its usual data folder there.
    public init(
        _ container: ContainerSpec, mode: ServiceMode, source: String, targets: [String], servesDatabase: Bool = false
    ) {
        (self.container, self.mode, self.source) = (container, mode, source)
        self.targets = Set(targets.map(\.pathNames))
        self.servesDatabase = servesDatabase
    }

    private var command: [String] { container.command + container.arguments }
    private var environment: Set<String> { Set(container.environment) }

    /// The executable's name; nil if the image or a script file chooses it.
    private var program: String? {
        guard let first = command.first, !first.hasPrefix("-"), !command.contains(where: { $0.hasSuffix(".sh") }) else {
            return nil
        }
        return first.pathNames.last.map(String.init)
    }

    /// A program that runs in several replicas on one volume is made for several writers.
    private var hasSeveralWriters: Bool {
        if case .replicated(2...) = mode { !source.contains(".Task.Slot") } else { false }
    }

    private var mountSources: Set<String> {
        Set(
            container.mounts.map { mount -> String in
                switch mount.source {
                case .volume(let name, _, _), .bind(let name, _, _): name
                default: ""
                }
            })
    }

    /// Whether both use the same files in the same way: as twins, or as database servers.
    public func hasFiles(of other: VolumeWriter) -> Bool {
        servesDatabase && other.servesDatabase ? hasDataFolder(of: other) : isTwin(of: other)
    }

    private func hasDataFolder(of other: VolumeWriter) -> Bool {
        environment.filter { $0.hasPrefix("PGDATA=") } == other.environment.filter { $0.hasPrefix("PGDATA=") }
    }

    /// Whether both are single writers that run versions of one image on the same path.
    public func resembles(_ other: VolumeWriter) -> Bool {
        !hasSeveralWriters && !other.hasSeveralWriters && targets == other.targets
            && container.imageBaseName == other.container.imageBaseName
    }

    /// Whether nothing that could give a container another role differs. The image's version may.
    private func isTwin(of other: VolumeWriter) -> Bool {
        let (own, theirs) = (container, other.container)
        guard resembles(other), command == other.command, environment == other.environment else { return false }
        return own.hostname == theirs.hostname && own.workingDirectory == theirs.workingDirectory
            && own.configs.map(\.id) == theirs.configs.map(\.id) && mountSources == other.mountSources
    }

    /// Whether this may be the other service by a new name. In doubt it is: a renaming often comes with a new tag, new
    /// options, or a compatible image such as `mariadb` for `mysql`.
    fileprivate func mayReplace(_ other: VolumeWriter, isNextVersion: Bool) -> Bool {
        let (image, otherImage) = (container.imageBaseName, other.container.imageBaseName)
        let isRelated = image.hasPrefix(otherImage) || otherImage.hasPrefix(image)
        if isRelated, command == other.command { return true }
        // Different programs often work on one folder of the node, each at its own path.
        if source.hasPrefix("/"), !isRelated, targets.isDisjoint(with: other.targets) { return false }
        if mode.isJob != other.mode.isJob { return false }
        if isNextVersion || !environment.isEmpty && environment == other.environment { return true }
        guard isRelated else {
            return !targets.isDisjoint(with: other.targets) || !command.isEmpty && command == other.command
        }
        guard container.image == other.container.image, let own = program, let others = other.program else {
            return true
        }
        return other.command.contains { $0.contains(own) } || command.contains { $0.contains(others) }
    }
}

extension ContainerSpec {
    /// The last part of the image's repository: `postgres`.
    public var imageBaseName: String {
        String((image.split(separator: "/").last ?? "").prefix { $0 != ":" && $0 != "@" })
    }
}
