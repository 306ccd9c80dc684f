public import ClusterModel
public import DockerSchema
import Primitives

/// Writes deployed services as a compose file. Secrets and configs are external, so the file has none of their content.
///
/// Settings that compose files cannot express are omitted. Callers find them by comparing the loaded file with the
/// services.
public struct StackWriter {
    let stack: String
    private let networks: [Docker.Network]
    /// Networks in which a task has a static address. The reader accepts one only in a declared subnet.
    private let addressed: Set<String>
    /// The objects that the services refer to, by top-level section.
    private var declared: [String: [(key: String, name: String, definition: Element)]] = [:]

    /// - Parameters:
    ///   - services: specs by their key in the file.
    ///   - networks: all networks of the cluster.
    /// - Returns: also the reader's error, if the text cannot be checked against the defaults, and the text's plan, if
    ///   that check has loaded the same text.
    public static func text(
        of stack: String, services: [String: ServiceSpec], procedures: [ServiceProcedure] = [],
        networks: [Docker.Network]
    ) -> (text: String, fault: ComposeError?, plan: StackPlan?) {
        var fault: ComposeError?
        let edition: Edition? = procedures.compactMap { Edition(rawValue: $0.edition) }.first
        func text(_ specs: [String: ServiceSpec], exempt: Set<String>) -> String {
            write(stack, specs, procedures, networks, edition, exempt: exempt)
        }
        func read(_ text: String) -> StackPlan? {
            let file = ComposeFile(name: "compose.yml", bytes: Array(text.utf8))
            do throws(ComposeError) { return try ComposeLoader.load(standalone: file, stack: stack) } catch {
                fault = error
                return nil
            }
        }
        var specs = services.mapValues(withoutDefaults)
        // The reader must not fill in a setting that a service has declined, or that would change it without an edit.
        let plain: [ServicePlan] = read(text(services, exempt: Set(services.keys)))?.services ?? []
        let shortest: String = text(specs, exempt: [])
        let plan: StackPlan? = read(shortest)
        var same: [String] = []
        for (running, filled) in zip(plain, plan?.services ?? []) {
            let (old, new) = (running.spec, filled.spec)
            // A service that has had the defaults stops first because its files say so.
            let hadDefaults: Bool = edition != nil || old.labels[OwnLabel.undoesCrashes.name] != nil
            if hadDefaults, old.update.order != new.update.order || old.rollback.order != new.rollback.order {
                continue
            }
            if filled.defaults?.withheld(from: new, for: old) == old { same.append(running.key) }
        }
        let exempt = Set(services.keys).subtracting(same)
        if exempt.isEmpty { return (shortest, fault, plan) }
        for key in exempt { specs[key] = services[key] }
        return (text(specs, exempt: exempt), fault, nil)
    }

    /// Removes the defaults that, once stated, would outlast an edit that ends them, such as a new volume.
    private static func withoutDefaults(_ running: ServiceSpec) -> ServiceSpec {
        var spec: ServiceSpec = running
        spec.labels[OwnLabel.undoesCrashes.name] = nil
        if spec.hasDefaultRebalance { spec.labels[Rebalance.label] = nil }
        if spec.update.order == .startFirst, spec.labels[UpdateOrder.fallbackLabel] != nil {
            spec.labels[UpdateOrder.fallbackLabel] = nil
            spec.update.order = .stopFirst
            spec.rollback.order = .stopFirst
        }
        return spec
    }

    private static func write(
        _ stack: String, _ services: [String: ServiceSpec], _ procedures: [ServiceProcedure],
        _ networks: [Docker.Network], _ edition: Edition?, exempt: Set<String>
    ) -> String {
        let addressed = services.values.flatMap(\.task.networks).filter { $0.address != nil }
        var writer = StackWriter(stack: stack, networks: networks, addressed: Set(addressed.map(\.network.description)))
        let written = services.sorted { $0.key < $1.key }.map { key, spec -> (String, Element?) in
            let service = writer.service(spec, key: key, procedures.first { $0.service == spec.name })
            return (key, exempt.contains(key) ? service?.appending(StackReader.defaultsKey, .value(false)) : service)
        }
        var sections: [(String, Element?)] = [
            (Edition.key, edition.map { .value($0.rawValue) }), ("services", .map(written)),
        ]
        for section in ["networks", "volumes", "secrets", "configs"] {
            let objects = (writer.declared[section] ?? []).filter {
                section != "networks" || $0.key != StackReader.defaultNetwork || $0.definition != .emptyMap
            }
            sections.append((section, .map(objects.sorted { $0.key < $1.key }.map { ($0.key, $0.definition) })))
        }
        return Element.map(sections)?.yaml ?? ""
    }

    /// Adds an object to its section, unless it is there.
    ///
    /// - Returns: its key.
    private mutating func declare(
        _ name: String, in section: String, isExternal: Bool, _ settings: [(String, Element?)] = []
    ) -> String {
        let known = declared[section] ?? []
        if let object = known.first(where: { $0.name == name }) { return object.key }
        var key = isExternal ? name : String(name.trimmingPrefix("\(stack)_"))
        // The reader skips keys that begin with `x-`, and takes a mount's source that begins with a dot for a path.
        if key.isEmpty || key.hasPrefix("x-") || key.hasPrefix(".") { key = "the-" + key }
        while known.contains(where: { $0.key == key }) { key = "other-" + key }
        let naming: [(String, Element?)] = [
            ("external", .value(isExternal, unless: false)),
            ("name", .value(name, unless: isExternal ? key : "\(stack)_\(key)")),
        ]
        declared[section, default: []].append((key, name, .map(naming + settings) ?? .emptyMap))
        return key
    }

    func ownLabels(_ labels: [String: String]) -> Element? {
        .labels(labels.filter { $0.key != StackLabels.namespace })
    }

    // MARK: Networks

    /// The key `network_mode` or `networks` of the service `key`.
    mutating func networks(_ uses: [NetworkAttachmentSpec], of key: String) -> (String, Element?) {
        if uses.count == 1, let mode = PredefinedNetwork(uses[0].network) {
            return ("network_mode", .value(mode.rawValue))
        }
        let members = uses.map { use -> (String, Element?) in
            // The reader appends the service's key.
            let aliases = use.aliases.last == key ? Array(use.aliases.dropLast()) : use.aliases
            let address = use.address.map { Element.value("\($0)") }
            return (network(use.network), .map([("aliases", .texts(aliases)), ("ipv4_address", address)]))
        }
        if members.contains(where: { $0.1 != nil }) {
            return ("networks", .map(members.map { ($0.0, $0.1 ?? .emptyMap) }))
        }
        let keys = members.map(\.0)
        return ("networks", keys == [StackReader.defaultNetwork] ? nil : .texts(keys))
    }

    private mutating func network(_ id: NetworkID) -> String {
        guard let network = networks.first(where: { $0.Id == id.description }) else {
            return declare(PredefinedNetwork(id)?.rawValue ?? id.description, in: "networks", isExternal: true)
        }
        guard network.Labels[StackLabels.namespace] == stack, network.Driver == "overlay" else {
            return declare(network.Name, in: "networks", isExternal: true)
        }
        // Other subnets are omitted, because the API does not tell whether the user or the cluster chose them.
        let subnet = addressed.contains(network.Id) ? network.IPAM.Config?.first?.Subnet : nil
        let config = subnet.flatMap { Element.map([("subnet", .value($0))]) }
        return declare(
            network.Name, in: "networks", isExternal: false,
            [
                ("internal", .value(network.Internal, unless: false)),
                ("attachable", .value(network.Attachable, unless: false)),
                ("enable_ipv6", .value(network.EnableIPv6, unless: false)),
                (
                    "driver_opts",
                    .labels(network.Options.filter { ["encrypted", NetworkSpec.mtuOption].contains($0.key) })
                ),
                ("ipam", .map([("config", config.flatMap { .list([$0]) })])), ("labels", ownLabels(network.Labels)),
            ])
    }

    // MARK: Secrets and configs

    mutating func files<ID>(_ uses: [FileReference<ID>], in section: String) -> Element? {
        .list(
            uses.compactMap { use in
                .map([
                    ("source", .value(declare(use.name, in: section, isExternal: true))),
                    ("target", .value(use.target)), ("uid", .value(use.uid, unless: 0)),
                    ("gid", .value(use.gid, unless: 0)), ("mode", .fileMode(use.mode, unless: 0o444)),
                ])
            })
    }

    // MARK: Mounts

    /// The keys `volumes` and `tmpfs` of a service.
    mutating func mounts(_ mounts: [Mount], created: Set<String>) -> [(String, Element?)] {
        let volumes = mounts.filter { Self.temporary($0) == nil }.compactMap {
            mount($0, isCreated: created.contains($0.target))
        }
        return [("volumes", .list(volumes)), ("tmpfs", .texts(mounts.compactMap(Self.temporary)))]
    }

    /// The item of `tmpfs` that the reader turns into this anonymous volume; nil for other mounts.
    private static func temporary(_ mount: Mount) -> String? {
        guard case .volume("", _, let definition) = mount.source, definition.options["type"] == "tmpfs" else {
            return nil
        }
        let options = (definition.options["o"] ?? "").split(separator: ",").map(String.init)
        let allowed = ["exec", "suid", "dev"].filter { !options.contains("no" + $0) }
        return mount.target + ":" + (options + allowed + (mount.readOnly ? ["ro"] : [])).joined(separator: ",")
    }

    private mutating func mount(_ mount: Mount, isCreated: Bool) -> Element? {
        let type: String
        var source: String?
        var options: [(String, Element?)] = [("subpath", .value(mount.subpath, unless: ""))]
        switch mount.source {
        case .bind(let path, let propagation, let creates):
            if isCreated, propagation != .rprivate, !creates, mount.recursion == .enabled {
                return .value("\(path):\(mount.target):\(mount.readOnly ? "ro," : "")\(propagation)")
            }
            (type, source) = ("bind", path)
            options += [
                ("propagation", .value("\(propagation)", unless: "rprivate")),
                ("create_host_path", .value(creates, unless: false)),
                ("recursive", .value("\(mount.recursion)", unless: "enabled")),
            ]
        case .volume(let name, let copies, let definition):
            (type, source) = ("volume", name.isEmpty ? nil : volume(name, definition))
            options.append(("nocopy", .value(!copies, unless: false)))
        case .tmpfs(let size, let mode):
            type = "tmpfs"
            // Docker's client takes no unit here.
            options += [("size", .value(size, unless: 0)), ("mode", .fileMode(mode, unless: 0o1777))]
        case .image(let name): (type, source) = ("image", name)
        }
        // The short syntax asks to create the source of a writable bind.
        let isShort = type == "bind" ? isCreated || mount.readOnly : type != "image"
        if let source, isShort, Element.map(options) == nil, !(source + mount.target).contains(":") {
            return .value("\(source):\(mount.target)" + (mount.readOnly ? ":ro" : ""))
        }
        return .map([
            ("type", .value(type)), ("source", source.map { .value($0) }), ("target", .value(mount.target)),
            ("read_only", .value(mount.readOnly, unless: false)), (type, .map(options)),
        ])
    }

    private mutating func volume(_ name: String, _ definition: VolumeDefinition) -> String {
        let backup = BackupPolicy.Label.allCases.map { label -> (String, Element?) in
            let text = definition.labels[label.rawValue]
            return (label.composeKey, text.map { .value($0.trimmingPrefix(label == .service ? "\(stack)_" : "")) })
        }
        let labels = definition.labels.filter { definition.policyLabels[$0.key] == nil }
        return declare(
            name, in: "volumes", isExternal: labels.isEmpty && definition.isFolder,
            [
                ("driver", .value(definition.driver, unless: "")), ("driver_opts", .labels(definition.options)),
                ("labels", ownLabels(labels)), ("x-backup", .map(backup)),
                ("x-standby", definition.labels[Standby.label].map { .value($0) }),
            ])
    }
}
