import ClusterModel
import DockerSchema
import Primitives
import StackClient

/// Edits of Docker's specs. They work on JSON, so that fields which this project does not know survive.
extension MigrationRecord.Service {
    /// No node satisfies it. It stops global services, and keeps `docker service scale` from starting the others.
    static let stopConstraint = "node.id==moved-by-swarmctl"

    private static let constraintsPath = ["TaskTemplate", "Placement", "Constraints"]
    private static let replicasPath = ["Mode", "Replicated", "Replicas"]
    private static let portsPath = ["EndpointSpec", "Ports"]

    /// Returns the spec without tasks, and without ports, which Docker would otherwise keep.
    func stopped(_ spec: JSONValue) throws -> JSONValue {
        var spec = spec.setting(Self.constraintsPath, to: try JSONValue(encoding: constraints + [Self.stopConstraint]))
        if replicas != nil { spec = spec.setting(Self.replicasPath, to: .integer(0)) }
        return spec.setting(Self.portsPath, to: Optional.none)
    }

    /// Reverses ``stopped(_:)``, and mounts the former anonymous volumes.
    func resumed(_ spec: JSONValue, pins: [String]) throws -> JSONValue {
        let all = constraints + pins
        var spec = spec.setting(Self.constraintsPath, to: all.isEmpty ? Optional.none : try JSONValue(encoding: all))
        if let replicas { spec = spec.setting(Self.replicasPath, to: try JSONValue(encoding: replicas)) }
        if !ports.isEmpty { spec = spec.setting(Self.portsPath, to: try JSONValue(encoding: ports)) }
        guard !addedMounts.isEmpty else { return spec }
        var mounts: [JSONValue] = []
        if case .array(let present)? = spec["TaskTemplate"]?["ContainerSpec"]?["Mounts"] { mounts = present }
        for added in addedMounts {
            if let index = mounts.firstIndex(where: { $0["Target"] == .string(added.target) }) {
                mounts[index] = mounts[index].setting(["Source"], to: .string(added.dockerName))
            } else {
                mounts.append(["Type": "volume", "Source": .string(added.dockerName), "Target": .string(added.target)])
            }
        }
        return spec.setting(["TaskTemplate", "ContainerSpec", "Mounts"], to: .array(mounts))
    }

    /// Returns constraints that allow only the homes. Docker's constraints have no "or", so the other nodes are excluded.
    static func pins(to homes: [String], among nodes: [Docker.Node]) -> [String] {
        let others = nodes.map(\.ID).filter { !homes.contains($0) }.sorted()
        if homes.isEmpty || others.isEmpty { return [] }
        return homes.count == 1 ? ["node.id==\(homes[0])"] : others.map { "node.id!=\($0)" }
    }
}

/// Turns Docker's specs into specs of this cluster, whose objects and nodes have the same names and other IDs.
struct SpecTranslation {
    var docker: MigrationCluster
    var here: MigrationCluster
    var renamedNodes: [String: String]

    func counterpart(of dockerNode: String) -> Docker.Node? {
        let name = docker.hostname(dockerNode)
        return here.node(named: renamedNodes[name] ?? name)
    }

    /// Returns the spec as Docker had it before the stop.
    ///
    /// - Parameter placeholder: gives the ID of an object that does not exist here yet.
    func spec(
        _ original: Docker.ServiceSpec, _ entry: MigrationRecord.Service,
        placeholder: (_ kind: String, _ name: String) throws -> String
    ) throws -> Docker.ServiceSpec {
        var spec = original
        var task = spec.TaskTemplate ?? Docker.TaskSpec()
        task.Networks = try original.attachments.map { attachment in
            var attachment = attachment
            let name = docker.objects.networkName(attachment.Target ?? "")
            attachment.Target =
                try PredefinedNetwork(rawValue: name)?.id.description
                ?? here.objects.networks.first { $0.Name == name }?.Id ?? placeholder("network", name)
            return attachment
        }
        func id(_ kind: StackObjects.PayloadKind, _ name: String?) throws -> String {
            try here.objects[kind].first { $0.Spec.Name == name }?.ID ?? placeholder(kind.singular, name ?? "")
        }
        var container = task.ContainerSpec ?? Docker.ContainerSpec()
        container.Secrets = try container.Secrets?.map {
            Docker.SecretReference(File: $0.File, SecretID: try id(.secrets, $0.SecretName), SecretName: $0.SecretName)
        }
        container.Configs = try container.Configs?.map {
            Docker.ConfigReference(File: $0.File, ConfigID: try id(.configs, $0.ConfigName), ConfigName: $0.ConfigName)
        }
        container.Mounts = mounts(original.containerMounts, entry)
        task.ContainerSpec = container
        task.Placement = task.Placement ?? Docker.Placement()
        task.Placement?.Constraints = entry.constraints.map(constraint)
        spec.TaskTemplate = task
        spec.Networks = nil
        if let replicas = entry.replicas { spec.Mode?.Replicated?.Replicas = entry.isFinished ? 0 : replicas }
        spec.EndpointSpec = Docker.EndpointSpec(Mode: spec.EndpointSpec?.Mode, Ports: entry.assignedPorts)
        return spec
    }

    private func mounts(_ original: [Docker.Mount], _ entry: MigrationRecord.Service) -> [Docker.Mount] {
        var mounts = original
        for index in mounts.indices where mounts[index].mountType == "volume" {
            guard let driver = entry.drivers[mounts[index].Source ?? ""] else { continue }
            mounts[index].VolumeOptions = mounts[index].VolumeOptions ?? Docker.VolumeOptions()
            mounts[index].VolumeOptions?.DriverConfig = driver
        }
        for added in entry.addedMounts {
            if let index = mounts.firstIndex(where: { $0.Target == added.target }) {
                mounts[index].Source = added.name
            } else {
                mounts.append(Docker.Mount(mountType: "volume", Source: added.name, Target: added.target))
            }
        }
        return mounts
    }

    /// Rewrites a constraint on a node's ID or host name.
    func constraint(_ text: String) -> String {
        let compact = text.filter { $0 != " " }
        for relation in ["==", "!="] {
            let parts = compact.split(separator: relation).map(String.init)
            guard parts.count == 2 else { continue }
            if parts[0].lowercased() == "node.id", docker.nodes.contains(where: { $0.ID == parts[1] }) {
                let name = docker.hostname(parts[1])
                return "node.hostname\(relation)\(renamedNodes[name] ?? name)"
            }
            if parts[0].lowercased() == "node.hostname", let name = renamedNodes[parts[1]] {
                return "node.hostname\(relation)\(name)"
            }
        }
        return text
    }
}

extension JSONValue {
    /// Returns a copy with the member at the path replaced, or removed for nil.
    fileprivate func setting(_ path: [String], to value: JSONValue?) -> JSONValue {
        guard let key = path.first else { return value ?? .null }
        var members: [String: JSONValue] = [:]
        if case .object(let present) = self { members = present }
        if path.count == 1 {
            members[key] = value
        } else if members[key] != Optional.none || value != Optional.none {
            members[key] = (members[key] ?? .object([:])).setting(Array(path.dropFirst()), to: value)
        }
        return .object(members)
    }
}
