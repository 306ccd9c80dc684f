public import ClusterModel
public import DockerSchema

/// A stack as Kubernetes manifests, and all that they lack.
///
/// The conversion takes each setting that it writes out of a copy of the spec. Any other setting stays in
/// ``remainders``, also one that this code does not know.
public struct KubernetesExport {
    /// The objects of the cluster that services refer to.
    public struct Surroundings {
        var networks: [Docker.Network]
        var secrets: [Docker.Payload]
        var configs: [Docker.Payload]
        var exposedPorts: [String: UInt16]

        /// - Parameter exposedPorts: the only TCP port that a service's image exposes, by the service's name.
        public init(
            networks: [Docker.Network] = [], secrets: [Docker.Payload] = [], configs: [Docker.Payload] = [],
            exposedPorts: [String: UInt16] = [:]
        ) {
            (self.networks, self.secrets, self.configs, self.exposedPorts) = (networks, secrets, configs, exposedPorts)
        }
    }

    /// YAML documents without a namespace.
    public let text: String
    /// The differences that are not settings of a service, and the objects that the user has to create.
    public let notes: [String]
    /// For each service, sorted by name: a spec that differs from ``converted`` in the settings that were not written.
    public let remainders: [(service: String, spec: ServiceSpec)]

    /// The remainder of a service whose settings were all written.
    public static let converted = ServiceSpec(name: "", task: TaskSpec(container: ContainerSpec(image: "")))

    public init(stack: String, services: [ServiceSpec], in surroundings: Surroundings) {
        let services = services.sorted { $0.name < $1.name }
        var objects = KubernetesObjects(stack: stack, services: services, surroundings: surroundings)
        var remainders: [(service: String, spec: ServiceSpec)] = []
        for spec in services {
            var workload = KubernetesWorkload(spec, objects: objects)
            workload.write()
            objects = workload.objects
            remainders.append((spec.name, workload.rest))
        }
        self.remainders = remainders
        text = objects.documents.map(\.yaml).joined(separator: "---\n")
        notes = Self.generalNotes + objects.notes
    }

    private static let generalNotes = [
        "names: a service's short name resolves to its pods; virtual IPs, STACK_SERVICE and tasks.SERVICE do not exist",
        "images: Kubernetes pulls them from their registries, without this cluster's logins, and ignores their "
            + "HEALTHCHECK",
        "compose files: the cluster does not keep build, pull_policy and x-pre-deploy",
    ]
}

/// The documents, names and notes that the services of an export share.
struct KubernetesObjects {
    /// The key under which a Secret or ConfigMap has its file.
    static let contentKey = "content"

    let stack: String
    let surroundings: KubernetesExport.Surroundings
    /// The volumes that a global service mounts. One claim cannot give each node its own.
    let nodeVolumes: Set<String>
    /// The hosts that have a login on one of their routes, and the wildcards that would serve them in its place.
    let protectedHosts: Set<HostName>
    /// Workloads, Services and Ingresses.
    var services = KubernetesNames()
    var claims = KubernetesNames()
    var secrets = KubernetesNames()
    var configs = KubernetesNames()
    private(set) var documents: [ManifestValue] = []
    private(set) var notes: [String] = []

    init(stack: String, services specs: [ServiceSpec], surroundings: KubernetesExport.Surroundings) {
        (self.stack, self.surroundings) = (stack, surroundings)
        nodeVolumes = Set(
            specs.filter { $0.mode == .global }.flatMap(\.task.container.mounts).compactMap { mount -> String? in
                if case .volume(let name, _, let definition) = mount.source, definition.isFolder { name } else { nil }
            })
        protectedHosts = Set(
            specs.flatMap(\.httpRoutes).filter { $0.auth != nil || $0.forwardAuth != nil || !$0.allowed.isEmpty }
                .flatMap(\.hosts).flatMap { host -> [HostName] in
                    let domain = String(host.description.drop { $0 != "." })
                    return (try? HostName("*" + domain)).map { [host, $0] } ?? [host]
                })
        // Valid names come first, so that no changed name or alias takes one.
        for key in specs.map({ short($0.name) }) { _ = services.claim(key) }
        for key in specs.map({ short($0.name) }) { _ = services.name(for: key) }
    }

    func short(_ name: String) -> String { String(name.trimmingPrefix("\(stack)_")) }

    var stackLabel: (String, ManifestValue?) { ("app.kubernetes.io/part-of", .text(stack)) }

    mutating func note(_ text: String) { if !notes.contains(text) { notes.append(text) } }

    mutating func add(
        _ kind: String, _ version: String, name: String, annotations: ManifestValue? = nil,
        _ body: ManifestValue.Members
    ) {
        let metadata: ManifestValue = ["name": .text(name), "labels": .map([stackLabel]), "annotations": annotations]
        let head: ManifestValue.Members = [("apiVersion", .text(version)), ("kind", .text(kind))]
        documents.append(ManifestValue(head + [("metadata", metadata)] + body))
    }

    /// Returns the name of the Secret that the user has to create.
    mutating func secret(_ original: String) -> String {
        let name = secrets.name(for: original)
        note("secret \(original): kubectl create secret generic \(name) --from-file=\(Self.contentKey)=FILE")
        noteSettings(of: surroundings.secrets.first { $0.Spec.Name == original }, "secret \(original)")
        return name
    }

    /// Adds a ConfigMap unless it is there, and returns its name.
    mutating func config(_ original: String) -> String {
        let isNew = !configs.has(original)
        let name = configs.name(for: original)
        guard isNew else { return name }
        let config = surroundings.configs.first { $0.Spec.Name == original }
        noteSettings(of: config, "config \(original)")
        guard let config, let bytes = DockerJSON.bytes(base64: config.Spec.Data ?? "") else {
            note("config \(original): kubectl create configmap \(name) --from-file=\(Self.contentKey)=FILE")
            return name
        }
        let text = String(decoding: bytes, as: UTF8.self)
        let isText =
            text.utf8.elementsEqual(bytes) && !text.unicodeScalars.contains { $0.properties.isNoncharacterCodePoint }
        let data = ManifestValue([(Self.contentKey, .text(isText ? text : DockerJSON.base64(bytes)))])
        add("ConfigMap", "v1", name: name, [(isText ? "data" : "binaryData", data)])
        return name
    }

    private mutating func noteSettings(of payload: Docker.Payload?, _ subject: String) {
        if payload?.Spec.Templating != nil { note("\(subject): its placeholders are not expanded") }
        noteLost(Self.names(ofLabels: payload?.Spec.Labels ?? [:]), of: subject)
    }

    mutating func noteLost(_ settings: [String], of subject: String) {
        if !settings.isEmpty { note("\(subject): no equivalent for \(settings.joined(separator: ", "))") }
    }

    static func names(ofLabels labels: [String: String]) -> [String] {
        labels.keys.filter { $0 != StackLabels.namespace && $0 != StackLabels.content }.sorted().map { "labels." + $0 }
    }
}
