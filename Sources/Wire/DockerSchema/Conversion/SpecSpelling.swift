public import ClusterModel

/// How a client wrote the settings that the model stores in one form only. Tools such as Ansible compare a service's
/// spec with the one that they sent, and report every difference as a change.
///
/// It is stored in a hidden label of the service, which managers of every version keep and which replaces no tasks. It
/// never changes what a spec means, so it may outlive the settings that it describes.
public struct SpecSpelling: Codable, Hashable, Sendable {
    static let label = ServiceSpec.spellingLabel
    /// A longer spelling is dropped, so that it cannot make a spec too large.
    static let maximumBytes = 4096

    /// The constraints that differ from their standard form.
    private var constraints: [String]?
    /// The targets of the binds that name the default propagation.
    private var privateBinds: [String]?
    private var hasZeroWindow: Bool?
    private var declinesInit: Bool?
    private var isolation: String?
    private var seLinux: Docker.SELinuxContext?
    private var appArmor: Docker.AppArmorOptions?
    fileprivate var spellsOutProtection: Bool?

    /// nil if the spec is written in the standard form.
    public init?(_ sent: Docker.ServiceSpec) {
        let task = sent.TaskTemplate
        constraints = task?.Placement?.Constraints?.filter { Self.standard($0) != $0 }.nonEmpty
        let mounts = task?.ContainerSpec?.Mounts ?? []
        privateBinds = mounts.filter { $0.BindOptions?.Propagation == "rprivate" }.compactMap(\.Target).nonEmpty
        hasZeroWindow = (task?.RestartPolicy?.Window == 0).ifTrue
        seLinux = task?.ContainerSpec?.Privileges?.SELinuxContext
        appArmor = task?.ContainerSpec?.Privileges?.AppArmor.flatMap { $0.Profile == nil ? $0 : nil }
        declinesInit = (task?.ContainerSpec?.Init == false).ifTrue
        isolation = task?.ContainerSpec?.Isolation?.nonEmpty
        if self == SpecSpelling() { return nil }
    }

    fileprivate init() {}

    private static func standard(_ constraint: String) -> String? {
        (try? Constraint(parsing: constraint))?.description
    }

    /// - Parameter spec: in the standard form.
    func restore(in spec: inout Docker.ServiceSpec) {
        guard var task = spec.TaskTemplate, var container = task.ContainerSpec else { return }
        let written = Dictionary((constraints ?? []).map { (Self.standard($0) ?? "", $0) }) { first, _ in first }
        let texts = task.Placement?.Constraints?.map { written[$0] ?? $0 }
        task.Placement?.Constraints = texts
        if hasZeroWindow == true, task.RestartPolicy?.Window == nil { task.RestartPolicy?.Window = 0 }
        container.Mounts = container.Mounts?.map { mount in
            guard mount.mountType == "bind", mount.BindOptions == nil,
                privateBinds?.contains(mount.Target ?? "") == true
            else { return mount }
            var mount = mount
            mount.BindOptions = Docker.BindOptions(Propagation: "rprivate", CreateMountpoint: nil)
            return mount
        }
        if declinesInit == true, container.Init == nil { container.Init = false }
        if let isolation { container.Isolation = isolation }
        if seLinux != nil || appArmor != nil {
            var privileges = container.Privileges ?? Docker.Privileges()
            (privileges.SELinuxContext, privileges.AppArmor) = (seLinux, privileges.AppArmor ?? appArmor)
            container.Privileges = privileges
        }
        task.ContainerSpec = container
        spec.TaskTemplate = task
    }
}

extension ClusterModel.ServiceSpec {
    public var hasSpelling: Bool { labels[SpecSpelling.label] != nil }

    /// Whether a client without the keys `x-standby`, `x-backup` and `x-sticky` has written their labels itself.
    public var spellsOutProtection: Bool {
        get { spelling?.spellsOutProtection == true }
        set {
            if newValue == spellsOutProtection { return }
            var next = spelling ?? SpecSpelling()
            next.spellsOutProtection = newValue.ifTrue
            spelling = next == SpecSpelling() ? nil : next
        }
    }

    public var spelling: SpecSpelling? {
        get { labels[SpecSpelling.label].flatMap { try? DockerJSON.decode(SpecSpelling.self, from: $0.utf8) } }
        set {
            let bytes = newValue.flatMap { try? DockerJSON.encode($0) }
            labels[SpecSpelling.label] = bytes.flatMap {
                $0.count <= SpecSpelling.maximumBytes ? String(decoding: $0, as: UTF8.self) : nil
            }
        }
    }
}

extension Docker.Service {
    /// Writes the specs as their clients sent them.
    public mutating func restoreSpelling(of service: ClusterModel.Service) {
        service.spec.spelling?.restore(in: &Spec)
        guard var previous = PreviousSpec else { return }
        service.previousSpec?.spelling?.restore(in: &previous)
        PreviousSpec = previous
    }
}
