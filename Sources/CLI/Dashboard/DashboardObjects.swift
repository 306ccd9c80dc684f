import AccessSchema
import ClusterModel
import Compose
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

enum DashboardKind: String, CaseIterable {
    case secrets, configs, networks, volumes, images

    fileprivate var singular: Substring { rawValue.dropLast() }
}

/// The objects of one kind, with the services that use them. Pure.
struct DashboardObjects: Codable, Hashable {
    struct User: Codable, Hashable {
        var id: String
        var name: String
    }

    struct Item: Codable, Hashable {
        var id: String
        var name: String
        /// One text per column.
        var cells: [String]
        var users: [User]
        var problems: [String] = []
        /// The command that removes it; nil if the dashboard does not remove it.
        var removal: String?
        /// The names of other users, such as plain containers.
        var containers: [String] = []
    }

    /// The titles of the columns besides name and users.
    var columns: [String]
    var items: [Item]
    /// The parts that are missing from the list, each with its reason.
    var gaps: [String] = []
    /// The command that lists the same.
    var command: String

    /// Groups the services by the keys that they use, each group sorted by name.
    private static func users(
        _ services: [Docker.Service], by keys: (Docker.Service) -> Set<String>
    ) -> [String: [User]] {
        var users: [String: [User]] = [:]
        for service in services.sorted(by: { ($0.Spec.Name ?? "") < ($1.Spec.Name ?? "") }) {
            let user = User(id: service.ID, name: service.Spec.Name ?? service.ID)
            for key in keys(service) { users[key, default: []].append(user) }
        }
        return users
    }

    /// Offers the removal of unused items, with a warning if an earlier spec needs them.
    ///
    /// - Parameter remembered: the specs of the stacks' revisions.
    private mutating func offerRemoval(
        of kind: DashboardKind, _ objects: StackObjects, remembered: [Docker.ServiceSpec],
        if isRemovable: (Item) -> Bool = { _ in true }
    ) {
        var former: [String: Set<String>] = [:]
        for spec in objects.services.compactMap(\.PreviousSpec) + remembered {
            for id in objects.used(by: spec) { former[id, default: []].insert(spec.Name ?? "") }
        }
        for index in items.indices where items[index].users.isEmpty && isRemovable(items[index]) {
            items[index].removal = "swarmctl \(kind.singular) rm \(items[index].name)"
            guard let names = former[items[index].id] else { continue }
            items[index].problems.append("a rollback of \(names.sorted().joined(separator: ", ")) may need it")
        }
    }
}

extension DashboardObjects {
    /// - Parameter kind: secrets or configs.
    init(payloads kind: DashboardKind, _ objects: StackObjects, remembered: [Docker.ServiceSpec], now: Timestamp) {
        let users = Self.users(objects.services) { objects.used(by: $0.Spec) }
        let items = (kind == .secrets ? objects.secrets : objects.configs).map { payload in
            Item(
                id: payload.ID, name: payload.Spec.Name ?? payload.ID,
                cells: [payload.Spec.Labels?[StackLabels.namespace] ?? "", Humanize.ago(payload.CreatedAt, now: now)],
                users: users[payload.ID] ?? [])
        }
        self.init(
            columns: ["Stack", "Created"], items: items.sorted { $0.name < $1.name },
            command: "swarmctl \(kind.singular) ls")
        offerRemoval(of: kind, objects, remembered: remembered)
    }

    /// - Parameter dangling: IDs of the networks that neither a service nor a plain container uses.
    init(networks objects: StackObjects, dangling: Set<String>, remembered: [Docker.ServiceSpec]) {
        let ingress = objects.networks.filter(\.Ingress).map(\.Id)
        let users = Self.users(objects.services) { service in
            let isPublished = service.Spec.EndpointSpec?.Ports?.contains { $0.PublishMode != "host" } == true
            return objects.used(by: service.Spec).union(isPublished ? ingress : [])
        }
        let items = objects.networks.sorted { $0.Name < $1.Name }.map { network in
            let subnets = (network.IPAM.Config ?? []).compactMap(\.Subnet).joined(separator: ", ")
            let traits = [
                ("ingress", network.Ingress), ("internal", network.Internal), ("attachable", network.Attachable),
            ]
            let options = traits.filter(\.1).map(\.0).joined(separator: ", ")
            return Item(
                id: network.Id, name: network.Name,
                cells: [network.Labels[StackLabels.namespace] ?? "", network.Driver, subnets, options],
                users: users[network.Id] ?? [])
        }
        self.init(
            columns: ["Stack", "Driver", "Subnet", "Options"], items: items,
            command: "swarmctl network ls --filter scope=swarm")
        offerRemoval(of: .networks, objects, remembered: remembered) {
            dangling.contains($0.id) && !ingress.contains($0.id)
        }
    }

    init(volumes list: Docker.ClusterVolumeList, services: [Docker.Service], now: Timestamp) {
        let users = Self.users(services) { [$0.Spec.Name ?? ""] }
        let items = zip(list.sortedVolumes, ClusterVolumeListing.rows(of: list, now: now)).map { volume, row in
            Item(
                id: volume.pageID, name: volume.Name,
                cells: ["Node", "Size", "LastBackup", "Copy"].map { row[$0] ?? "" },
                users: volume.Services.flatMap { users[$0] ?? [] }, problems: volume.Problems,
                removal: volume.Services.isEmpty && volume.Users?.isEmpty != false
                    ? "swarmctl volume rm \(volume.reference)" : nil,
                containers: (volume.Users ?? []).filter { user in !volume.Services.contains { user.hasPrefix("\($0).") }
                })
        }
        self.init(
            columns: ["Node", "Size", "Last backup", "Copy"], items: items, gaps: list.Warnings,
            command: "swarmctl volume ls --cluster")
    }

    /// - Parameters:
    ///   - local: the images of the daemon's node.
    ///   - pushed: the names in the cluster's registry, such as `web:1`.
    init(images local: [Docker.ImageSummary], pushed: [String], services: [Docker.Service], gaps: [String]) {
        func image(_ service: Docker.Service) -> TaggedImage? {
            service.Spec.TaskTemplate?.ContainerSpec?.Image.map(TaggedImage.init)
        }
        let users = Self.users(services) { Set([image($0)?.name].compactMap { $0 }) }
        let used = Dictionary(grouping: services.compactMap(image), by: \.name)
        let pushed = Set(pushed.map { TaggedImage($0).name })
        let tagged = local.flatMap { image in image.RepoTags.map { (TaggedImage($0).name, image.Size) } }
        // An image that was pulled for a task has a digest but no tag.
        let pulled = local.flatMap { image in
            image.RepoDigests.map { (String(TaggedImage($0).digest ?? ""), image.Size) }
        }
        let sizes = Dictionary(tagged + pulled) { first, _ in first }
        let items = pushed.union(used.keys).union(tagged.map(\.0)).sorted().map { name in
            let digests = Set((used[name] ?? []).compactMap(\.digest).map(String.init)).sorted()
            let short = digests.map { String($0.trimmingPrefix("sha256:")).shortID(false) }.joined(separator: ", ")
            let size = (digests + [name]).compactMap { sizes[$0] }.first.map(Humanize.size)
            return Item(
                id: name, name: name, cells: [short, pushed.contains(name) ? "yes" : "", size ?? ""],
                users: users[name] ?? [])
        }
        self.init(
            columns: ["Digest in use", "In the cluster's registry", "Size on this node"], items: items,
            gaps: gaps + ["Unused images on other nodes are not listed."], command: "swarmctl image ls")
    }
}

extension EngineClient {
    func objects(_ kind: DashboardKind) async throws -> DashboardObjects {
        switch kind {
        case .secrets, .configs:
            let objects = try await stackObjects()
            let remembered = try await rememberedSpecs(objects, of: objects.secrets + objects.configs)
            return DashboardObjects(payloads: kind, objects, remembered: remembered, now: LocalTime.now)
        case .networks:
            let objects = try await stackObjects()
            let filters = try EngineClient.filters([("scope", "swarm"), ("dangling", "true")])
            let dangling = try await get(["networks"], filters, as: [Docker.Network].self)
            let stacks = Set(dangling.compactMap { $0.Labels[StackLabels.namespace] })
            let remembered = try await rememberedSpecs(ofStacks: stacks)
            return DashboardObjects(networks: objects, dangling: Set(dangling.map(\.Id)), remembered: remembered)
        case .volumes:
            let list = try await clusterVolumes(.size)
            return DashboardObjects(volumes: list, services: try await get(["services"]), now: LocalTime.now)
        case .images:
            let local = try await get(["images", "json"], as: [Docker.ImageSummary].self)
            let caller = try await identity()
            let (pushed, gaps) =
                caller.Admin || !caller.Deploy.isEmpty
                ? await pushedImages() : ([], ["Only deployers see the cluster's registry."])
            return DashboardObjects(images: local, pushed: pushed, services: try await get(["services"]), gaps: gaps)
        }
    }

    /// Removes an unused secret, config or network.
    func remove(_ kind: DashboardKind, id: String) async throws {
        guard [.secrets, .configs, .networks].contains(kind) else {
            throw CommandFailure("this request removes only secrets, configs and networks")
        }
        // The daemon would also accept a name or the prefix of an ID.
        guard let item = try await objects(kind).items.first(where: { $0.id == id }) else {
            var failure = CommandFailure("\(kind.singular) \(id) not found")
            failure.httpStatus = 404
            throw failure
        }
        guard item.removal != nil else {
            let users = item.users.isEmpty ? ["the cluster or a container"] : item.users.map(\.name)
            throw CommandFailure(
                "\(kind.singular) \(item.name) was not removed: it is in use by \(users.joined(separator: ", "))")
        }
        try await send("DELETE", [kind.rawValue, id])
    }

    /// Creates a secret or config.
    func create(_ kind: DashboardKind, name: String, content: String, stack: String? = nil) async throws {
        guard [.secrets, .configs].contains(kind) else {
            throw CommandFailure("this request creates only secrets and configs")
        }
        var spec = Docker.PayloadSpec(Name: name, Data: DockerJSON.base64(Array(content.utf8)))
        if let stack { spec.Labels = [StackLabels.namespace: stack] }
        try await send("POST", [kind.rawValue, "create"], [], spec)
    }

    func content(ofConfig id: String) async throws -> String {
        let config = try await get(["configs", id], as: Docker.Payload.self)
        guard let bytes = DockerJSON.bytes(base64: config.Spec.Data ?? ""),
            let text = String(validating: bytes, as: UTF8.self)
        else {
            let name = config.Spec.Name ?? id
            throw CommandFailure("config \(name) is not text: `swarmctl config inspect \(name)` shows it in base64")
        }
        return text
    }

    /// The specs in the revisions of the stacks that own an unused one of the payloads.
    private func rememberedSpecs(
        _ objects: StackObjects, of payloads: [Docker.Payload]
    ) async throws -> [Docker.ServiceSpec] {
        let used = Set(objects.services.flatMap { objects.used(by: $0.Spec) })
        let stacks = payloads.filter { !used.contains($0.ID) }.compactMap { $0.Spec.Labels?[StackLabels.namespace] }
        return try await rememberedSpecs(ofStacks: Set(stacks))
    }

    private func rememberedSpecs(ofStacks stacks: Set<String>) async throws -> [Docker.ServiceSpec] {
        var specs: [Docker.ServiceSpec] = []
        for stack in stacks.sorted() { specs += try await rememberedSpecs(ofStack: stack) }
        return specs
    }

    /// The names in the cluster's registry, and why some are missing.
    private func pushedImages() async -> (names: [String], gaps: [String]) {
        struct Catalog: Decodable { var repositories: [String] }
        struct Tags: Decodable { var tags: [String] }
        var names: [String] = []
        do {
            let all = try await get(["v2", "_catalog"], as: Catalog.self).repositories
            let limit = DashboardLimits.repositories
            for repository in all.prefix(limit) {
                let tags = try await get(["v2", repository, "tags", "list"], as: Tags.self).tags
                // Tags such as `sha256-…` list the referrers of a manifest.
                names += tags.filter { !$0.hasPrefix("sha256-") }.map { "\(repository):\($0)" }
            }
            return (names, all.count > limit ? ["Only the registry's first \(limit) repositories are listed."] : [])
        } catch {
            return (names, ["The cluster's registry cannot be listed: \(CommandFailure.text(of: error))"])
        }
    }
}
