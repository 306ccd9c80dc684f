import ClusterModel
import Compose
import DockerSchema

/// The settings of the one service of a repository that has only a Dockerfile. No file can name them, so those that
/// `service update` gave it last from commit to commit. Pure.
enum DockerfileService {
    /// A service label: the variables that come from the commit or from `git follow`, separated by spaces.
    static let variablesLabel = OwnLabel.variables.name

    /// Gives the service the variables of `git follow`, which override those of `.env`.
    static func add(_ variables: [String: String], to plan: inout StackPlan) {
        var service = plan.services[0]
        var lines = byName(service.spec.task.container.environment)
        for (name, value) in variables where name != CommitFiles.timeoutVariable { lines[name] = "\(name)=\(value)" }
        service.spec.task.container.environment = lines.sorted { $0.key < $1.key }.map(\.value)
        service.spec.labels[variablesLabel] = lines.keys.sorted().joined(separator: " ")
        plan.services[0] = service
        let given = Set(variables.keys.map { "services.\(service.key).environment.\($0)" })
        plan.missingValues.removeAll { given.contains($0.path) }
    }

    /// Adds the replicas, variables, secrets and configs that the running service was given by hand.
    ///
    /// - Parameter committed: the service as the deployed commit has left it.
    /// - Parameter isUnfinished: whether a later commit has been deployed in part, and so explains the differences.
    static func keepSettings(
        of running: Docker.ServiceSpec, committed: Docker.ServiceSpec?, isUnfinished: Bool = false,
        in plan: inout StackPlan
    ) {
        var service = plan.services[0]
        service.spec.mode = .replicated(max(1, running.Mode?.Replicated?.Replicas ?? 1))
        let container = running.TaskTemplate?.ContainerSpec
        let listed = running.Labels?[variablesLabel]?.split(separator: " ").map(String.init)
        // A service without the label comes from a compose file or from 0.5.0, whose commits kept nothing.
        let former = listed == nil ? committed?.TaskTemplate?.ContainerSpec : nil
        let ofCommit = Set(listed ?? Array(byName(former?.Env ?? []).keys))
        let deployed = isUnfinished ? [:] : byName(committed?.TaskTemplate?.ContainerSpec?.Env ?? [])
        let lines = byName(container?.Env ?? [])
            .filter { name, line in !ofCommit.contains(name) || deployed[name, default: line] != line }
            .merging(byName(service.spec.task.container.environment)) { $1 }
        service.spec.task.container.environment = lines.sorted { $0.key < $1.key }.map(\.value)
        service.secrets = (container?.Secrets ?? []).filter { former?.Secrets?.contains($0) != true }.map {
            FileUse($0.SecretName, $0.File)
        }
        service.configs = (container?.Configs ?? []).filter { former?.Configs?.contains($0) != true }.map {
            FileUse($0.ConfigName, $0.File)
        }
        plan.services[0] = service
        plan.secrets = Set(service.secrets.map(\.name)).sorted().map { .external($0, at: place) }
        plan.configs = Set(service.configs.map(\.name)).sorted().map { .external($0, at: place) }
    }

    private static let place = Place(file: "service update")

    private static func byName(_ environment: [String]) -> [String: String] {
        Dictionary(environment.map { (String($0.prefix { $0 != "=" }), $0) }) { $1 }
    }
}

extension FileUse {
    fileprivate init(_ name: String?, _ file: Docker.FileTarget?) {
        self.init(
            name: name ?? "", target: file?.Name ?? name ?? "", uid: file?.UID.flatMap { UInt32($0) } ?? 0,
            gid: file?.GID.flatMap { UInt32($0) } ?? 0, mode: file?.Mode ?? 0o444)
    }
}
