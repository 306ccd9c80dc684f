public import ClusterModel
public import ClusterState
import Primitives

/// Decides which images a deployer may use, and which names it may give to images.
///
/// A name without a registry belongs to the stack that it begins with: `shop/web`, `shop-web` and `shop_web` to `shop`.
/// A stack's policy adds other names. Images of no stack are shared.
public struct ImageOwnership {
    private let tables: ClusterTables
    private let mayDeploy: (String) -> Bool
    private var stacks: Set<String> = []
    /// The rights of the users who deploy some stacks, but not all.
    private let teams: [Rights]
    /// The repositories that policies assign to stacks, ordered by stack.
    private var assigned: [(stack: String, pattern: String)] = []

    /// Registries that deployers may have swarmd connect to without an exception.
    public static let publicRegistries: Set = [
        "docker.io", "ghcr.io", "quay.io", "gcr.io", "mirror.gcr.io", "registry.k8s.io", "public.ecr.aws",
        "mcr.microsoft.com", "registry.gitlab.com", "lscr.io", "docker.elastic.co", "codeberg.org", "cgr.dev",
        "registry.access.redhat.com", "nvcr.io", "dhi.io",
    ]

    /// Docker's official images whose names look like those of a stack's services.
    private static let officialImages: Set = [
        "api-firewall", "buildpack-deps", "eclipse-mosquitto", "eclipse-temurin", "express-gateway", "hello-seattle",
        "hello-world", "hola-mundo", "ibm-semeru-runtimes", "mongo-express", "nats-streaming", "open-liberty",
        "php-zendserver", "rakudo-star", "websphere-liberty",
    ]

    /// The image store takes this many hexadecimal digits for the beginning of an id.
    private static let shortestIDDigits = 4

    public init(_ tables: ClusterTables, mayDeploy: @escaping (String) -> Bool) {
        self.tables = tables
        self.mayDeploy = mayDeploy
        teams = tables.users.sorted.filter { !$0.deploy.isEmpty && !$0.deploy.contains("*") }
            .map { Rights.limited(deploy: $0.deploy, view: []) }
        var stacks: Set<String> = []
        tables.services.forEachUnordered { if let stack = $0.spec.stack { stacks.insert(stack) } }
        for record in tables.stacks.sorted.sorted(by: { $0.name < $1.name }) {
            stacks.insert(record.name)
            for entry in record.policy?.entries ?? [] where entry.kind == "image" {
                assigned.append((record.name, ImageOwnership.repository(of: entry.value)))
            }
        }
        self.stacks = stacks
    }

    // MARK: Names

    /// The name without tag and digest, in the one spelling that is compared: Docker Hub's host is left out.
    public static func repository(of image: String) -> String {
        var name = image.prefix { $0 != "@" }
        if let colon = name.lastIndex(of: ":"), !name[colon...].contains("/") { name = name[..<colon] }
        for host in ["docker.io/", "index.docker.io/", "registry-1.docker.io/"] where name.hasPrefix(host) {
            name = name.dropFirst(host.count)
            break
        }
        let library = "library/"
        if name.hasPrefix(library), !name.dropFirst(library.count).contains("/") {
            name = name.dropFirst(library.count)
        }
        return String(name)
    }

    /// Whether the image store may take the text for an image's id, or for the beginning of one.
    public static func isID(_ text: String) -> Bool {
        text.hasPrefix("sha256:") || text.utf8.count >= shortestIDDigits && text.allSatisfy(\.isHexDigit)
    }

    private static func isHostless(_ repository: String) -> Bool {
        RegistryLogin.registry(ofImage: repository) == RegistryLogin.hub
    }

    /// The stacks that the name may begin with, the longest first.
    private func beginnings(of repository: String) -> [String] {
        guard Self.isHostless(repository), !Self.officialImages.contains(repository) else { return [] }
        let first = repository.prefix { $0 != "/" }
        if first.endIndex != repository.endIndex { return [String(first)] }
        return first.indices.reversed().filter { first[$0] == "-" || first[$0] == "_" }.map { String(first[..<$0]) }
    }

    /// The stacks whose policies name the repository.
    private func assignees(of repository: String) -> [String] {
        assigned.filter { Rights.pattern($0.pattern, matches: repository) }.map(\.stack)
    }

    /// The longest stack that the name begins with, among those that exist, that the caller may create, or that a user
    /// is waiting to: a stack's images are built before it exists, and outlive it.
    private func namesake(of repository: String) -> String? {
        let names = beginnings(of: repository)
        for (index, name) in names.enumerated() {
            if let stack = spelled(name) { return stack }
            if mayDeploy(name) { return name }
            // The user of `shop*` does not take `shop-db-admin` from `shop`, whereas the user of `shop-db` does.
            let shorter = names.dropFirst(index + 1)
            if teams.contains(where: { $0.mayDeploy(name) && !shorter.contains(where: $0.mayDeploy) }) { return name }
        }
        return nil
    }

    /// The existing stack of this name. Names of images have no capitals, whereas those of stacks may.
    private func spelled(_ name: String) -> String? {
        stacks.contains(name) ? name : stacks.filter { $0.lowercased() == name }.min()
    }

    /// The caller's stack that the name belongs to; nil if there is none.
    public func ownStack(of image: String) -> String? {
        let repository = Self.repository(of: image)
        let assignees = assignees(of: repository)
        return assignees.first(where: mayDeploy) ?? namesake(of: repository).flatMap { mayDeploy($0) ? $0 : nil }
    }

    /// The stack whose audit log records an image that a caller with these rights makes.
    public static func auditedStack(of image: String, for rights: Rights, in tables: ClusterTables) -> String? {
        let existing = ImageOwnership(tables) {
            rights.mayDeploy($0) && (tables.stack(named: $0) != nil || !tables.services(ofStack: $0).isEmpty)
        }
        // A stack's first images are made before it exists.
        return existing.ownStack(of: image) ?? ImageOwnership(tables) { rights.mayDeploy($0) }.ownStack(of: image)
    }

    /// Another stack that keeps the repository to itself. A public image may begin with a stack's name, as
    /// `grafana/loki` does, so the beginning counts only for images that were made here.
    private func otherStack(of repository: String, isLocal: Bool) -> String? {
        if ownStack(of: repository) != nil { return nil }
        let isMadeHere = isLocal || tables.cluster?.hasImages(of: repository) == true
        return assignees(of: repository).first ?? (isMadeHere ? namesake(of: repository) : nil)
    }

    // MARK: Decisions

    /// Why the caller may not run, read or build on the image; nil if it may. A digest is left to ``needsEvidence(_:)``.
    ///
    /// - Parameter isLocal: the image was built or loaded on this node, and never pushed.
    public func refusal(ofUsing image: String, isLocal: Bool = false) -> String? {
        if Self.isID(image) { return "\(image) may be the id of any stack's image: use a name with a tag" }
        let repository = Self.repository(of: image)
        if let stack = otherStack(of: repository, isLocal: isLocal) {
            return "the image \(repository) belongs to the stack \(stack)"
        }
        return ownStack(of: repository) == nil ? refusal(ofRegistry: RegistryLogin.registry(ofImage: image)) : nil
    }

    /// Whether the name has a digest that may be another stack's. Nodes hand out images by digest, whatever the name
    /// before it is. The state cannot decide: it forgets old digests, and two stacks may have the same image.
    public func needsEvidence(_ image: String) -> Bool {
        guard let at = image.lastIndex(of: "@") else { return false }
        let (repository, ending) = (Self.repository(of: image), String(image[at...]))
        var recorded = Set((tables.cluster?.images ?? []).filter { "@" + $0.digest == ending }.map(\.repository))
        func note(_ spec: ServiceSpec?) {
            for name in spec?.task.container.imageNames ?? [] where name.hasSuffix(ending) {
                recorded.insert(Self.repository(of: name))
            }
        }
        tables.services.forEachUnordered { for spec in [$0.spec, $0.previousSpec] { note(spec) } }
        tables.revisions.forEachUnordered { for spec in $0.services { note(spec) } }
        if recorded.contains(repository) { return false }
        // Nodes ask each other first once the repository is in the cluster, where a stack can push it later.
        let isOfStack = namesake(of: repository) != nil || !assignees(of: repository).isEmpty
        return tables.cluster?.hasImages(of: repository) == true || Self.isHostless(repository) && isOfStack
            || recorded.contains { otherStack(of: $0, isLocal: false) != nil }
    }

    /// Why swarmd does not connect to the registry for the caller; nil if it does.
    public func refusal(ofRegistry registry: String) -> String? {
        let isKnown =
            Self.publicRegistries.contains(registry)
            || tables.cluster?.logins.contains { $0.registry == registry } == true
        return isKnown ? nil : "\(registry) is neither a well-known registry nor one that the cluster has a login for"
    }

    /// The caller's oldest name that may make room for a new one in the full list of the cluster's images; nil if the
    /// caller has no more than its share. Else one deployer's pushes would displace the names of all others.
    public func spareName(among spares: [ClusterImage], share: Int) -> ClusterImage? {
        let own = (tables.cluster?.images ?? []).filter { ownStack(of: $0.repository) != nil }
        return own.count >= share ? spares.first(where: own.contains) : nil
    }

    /// Whether a policy of the caller's stacks names images at the registry.
    public func hasImages(at registry: String) -> Bool {
        assigned.contains { mayDeploy($0.stack) && RegistryLogin.registry(ofImage: $0.pattern) == registry }
    }

    /// Why the caller may not build, tag or push an image under the name; nil if it may.
    public func refusal(ofNaming image: String) -> String? {
        let repository = Self.repository(of: image)
        guard !Self.isID(repository), let own = ownStack(of: repository) else {
            return "the name \(repository) belongs to none of your stacks: begin it with the stack's name, as in "
                + "STACK/web, or ask an administrator for \(Remedy.allowImage(repository))"
        }
        if assignees(of: repository).contains(own) || tables.cluster?.hasImages(of: repository) == true { return nil }
        var isPublic = !assignees(of: repository).isEmpty
        tables.services.forEachUnordered { service in
            guard !(service.spec.stack.map(mayDeploy) ?? false) else { return }
            if service.spec.task.container.imageNames.contains(where: { Self.repository(of: $0) == repository }) {
                isPublic = true
            }
        }
        return isPublic ? "other stacks take \(repository) from a registry, and would get your image instead" : nil
    }
}
