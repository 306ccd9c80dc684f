import ClusterModel
import DockerSchema
import Primitives
import StackClient

/// The networks, secrets, configs, node labels and images that must be copied before services can start here. Pure.
struct ObjectPlan {
    /// On a copied secret: the ID of Docker's. Secrets cannot be read back, but an ID always has the same content.
    static let originLabel = OwnLabel.migrationOrigin.name

    struct Image: Hashable {
        var name: String
        /// Docker's node that has it; nil if it is pulled from its registry.
        var source: String?
        /// The nodes of this cluster that get it.
        var targets: [String]
        /// Its ID at the source, if the name may mean another image there.
        var id: String?
    }

    var networks: [Docker.Network] = []
    var secrets: [Docker.Payload] = []
    var configs: [Docker.Payload] = []
    /// The labels to add, by the ID of a node of this cluster.
    var labels: [String: [String: String]] = [:]
    var images: [Image] = []
    var notes: [String] = []
    var obstacles: [String] = []
    private let usesExisting: Bool

    /// - Parameter services: nil for all of Docker's objects, even unused ones.
    init(_ sides: SpecTranslation, for services: [Docker.Service]?, usesExisting: Bool) {
        self.usesExisting = usesExisting
        let used = services.map { services in
            Set(services.flatMap { sides.docker.objects.used(by: $0.Spec) + $0.Spec.attachments.compactMap(\.Target) })
        }
        for network in sides.docker.objects.networks.sorted(by: { $0.Name < $1.Name })
        where !network.Ingress && used?.contains(network.Id) != false {
            add(network, sides.here, isNeeded: used != nil)
        }
        for kind in [StackObjects.PayloadKind.secrets, .configs] {
            for payload in sides.docker.objects[kind].sorted(by: { ($0.Spec.Name ?? "") < ($1.Spec.Name ?? "") })
            where used?.contains(payload.ID) != false {
                add(payload, kind, sides.here)
            }
        }
        addLabels(sides)
        let users = Dictionary(grouping: services ?? sides.docker.services, by: \.Spec.imageName)
        for (name, services) in users.sorted(by: { $0.key < $1.key }) where !name.isEmpty {
            addImage(name, of: services, sides)
        }
    }

    private mutating func conflict(_ text: String) {
        if usesExisting {
            notes.append("\(text), and is used as it is")
        } else {
            obstacles.append("\(text): remove it, or add --use-existing")
        }
    }

    private mutating func add(_ network: Docker.Network, _ here: MigrationCluster, isNeeded: Bool) {
        guard PredefinedNetwork(rawValue: network.Name) == nil else { return }
        if let existing = here.objects.networks.first(where: { $0.Name == network.Name }) {
            if (existing.Driver, existing.Internal) != (network.Driver, network.Internal) {
                conflict("network \(network.Name) exists here with another driver or value of internal")
            }
        } else if network.Driver == "overlay" {
            var network = network
            let taken = here.objects.networks.flatMap(Self.subnets)
            if let subnet = Self.subnets(of: network).first(where: { own in taken.contains { $0.overlaps(own) } }) {
                notes.append("network \(network.Name) gets another subnet, because \(subnet) is in use here")
                network.IPAM.Config = nil
            }
            networks.append(network)
        } else {
            let text = "network \(network.Name) has the driver \(network.Driver), and is not copied: create it here"
            if isNeeded { obstacles.append(text) } else { notes.append(text) }
        }
    }

    private static func subnets(of network: Docker.Network) -> [IPv4Network] {
        (network.IPAM.Config ?? []).compactMap { $0.Subnet.flatMap { IPv4Network($0) } }
    }

    private mutating func add(_ payload: Docker.Payload, _ kind: StackObjects.PayloadKind, _ here: MigrationCluster) {
        let subject = "\(kind.singular) \(payload.Spec.Name ?? payload.ID)"
        switch (kind, here.objects[kind].first { $0.Spec.Name == payload.Spec.Name }) {
        case (.configs, nil): configs.append(payload)
        case (.configs, let existing?):
            if existing.Spec.Data != payload.Spec.Data { conflict("\(subject) exists here with another content") }
        case (.secrets, nil) where payload.Spec.Templating != nil:
            obstacles.append(
                "\(subject) is a template, which Docker only hands out expanded: create it here, and add --use-existing"
            )
        case (.secrets, nil): secrets.append(payload)
        case (.secrets, let existing?):
            if existing.Spec.Labels?[Self.originLabel] != payload.ID {
                conflict("\(subject) exists here without being a copy of Docker's")
            }
        }
    }

    private mutating func addLabels(_ sides: SpecTranslation) {
        for node in sides.docker.nodes where sides.docker.node(named: sides.docker.hostname(node.ID))?.ID == node.ID {
            guard let own = sides.counterpart(of: node.ID) else {
                notes.append("Docker's node \(sides.docker.hostname(node.ID)) has no node of its name here")
                continue
            }
            for (key, value) in (node.Spec.Labels ?? [:]).sorted(by: { $0.key < $1.key }) {
                if let present = own.Spec.Labels?[key] {
                    if present != value {
                        conflict("label \(key) of node \(sides.here.hostname(own.ID)) has another value here")
                    }
                } else {
                    labels[own.ID, default: [:]][key] = value
                }
            }
        }
    }

    private mutating func addImage(_ name: String, of services: [Docker.Service], _ sides: SpecTranslation) {
        let (docker, here) = (sides.docker, sides.here)
        let runners = Set(services.flatMap { docker.liveTasks(of: $0.ID) }.compactMap(\.NodeID)).sorted()
        let nodes = runners.compactMap { sides.counterpart(of: $0)?.ID }.filter { here.machines[$0] != nil }
        // An archive loses the digest, so an image that is named by it comes from its registry.
        let holders = name.contains("@") ? [] : (runners + docker.machines.keys.sorted())
        guard let source = holders.first(where: { docker.machines[$0]?.images[name] != nil }),
            let image = docker.machines[source]?.images[name]
        else {
            let wanted = nodes.isEmpty && !runners.isEmpty ? [here.manager] : nodes
            let targets = Set(wanted).filter { here.machines[$0]?.images[name] == nil }.sorted()
            if !targets.isEmpty { images.append(Image(name: name, source: nil, targets: targets)) }
            return
        }
        if runners.contains(where: { docker.machines[$0]?.images[name].map { $0.Id != image.Id } == true }) {
            notes.append("image \(name) differs between Docker's nodes: that of \(docker.hostname(source)) is used")
        }
        // The manager passes its image on to the nodes that get a task later.
        var targets: [String] = []
        for node in Set(nodes + [here.manager]).sorted() {
            guard let present = here.machines[node]?.images[name] else {
                targets.append(node)
                continue
            }
            if !present.hasSameFiles(as: image) {
                conflict("image \(name) exists on node \(here.hostname(node)) with another content")
            }
        }
        if !targets.isEmpty { images.append(Image(name: name, source: source, targets: targets)) }
    }

    /// One line for each object that is copied.
    func steps(_ here: MigrationCluster) -> [String] {
        var lines = networks.map { "network \($0.Name)" }
        lines += secrets.map { "secret \($0.Spec.Name ?? "")" } + configs.map { "config \($0.Spec.Name ?? "")" }
        lines += labels.map { node, labels in
            "labels of node \(here.hostname(node)): " + labels.keys.sorted().joined(separator: ", ")
        }.sorted()
        return lines + images.map { "image \($0.name)" + ($0.source == nil ? ", from its registry" : "") }
    }
}
