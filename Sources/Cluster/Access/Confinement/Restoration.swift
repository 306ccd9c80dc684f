import ClusterModel
import ClusterState
import Primitives

/// The return of a service to the version that a deployer's failed deployment has replaced.
///
/// That version may exceed the stack's policy. It returns as it was stored, so deployers can neither change nor enter it.
struct Restoration {
    private let service: Service
    private let tables: ClusterTables
    /// The Raft index at which the version was replaced.
    let replacedAt: UInt64

    /// Nil for any other update. Clients choose a rollback's target, so the evidence is the service's own history.
    init?(of service: Service, by author: Author, in tables: ClusterTables) {
        guard let present = tables.services[service.id]?.spec, let stack = present.stack else { return nil }
        let changes = tables.deployments(ofStack: stack)
            .filter { $0.phase == .rollingBack && $0.author.name == author.name }.flatMap(\.changes)
        guard let change = changes.last(where: { $0.name == present.name && $0.holds(for: present) }) else {
            return nil
        }
        let history = tables.revisions(of: .service(service.id))
        guard let index = history.lastIndex(where: { $0.services.first?.fingerprint == change.replaced }),
            var former = history[index].services.first
        else { return nil }
        if case (.replicated(let count), .replicated(let before)) = (service.spec.mode, former.mode), count < before {
            former.mode = service.spec.mode
        }
        // Other users may only have scaled it since. An administrator may have taken a privilege away.
        let later = history.dropFirst(index + 1)
        guard former.isSameRevision(as: service.spec), let next = later.first,
            later.allSatisfy({ $0.author?.name == author.name || change.holds(for: $0.services.first) })
        else { return nil }
        (self.service, self.tables, replacedAt) = (service, tables, next.meta.specVersion)
    }

    /// Whether the version exceeds the policy and may return all the same: it has no way to root, and nothing that
    /// deployers can write would get its privileges.
    var isExempt: Bool {
        let confinement = Confinement(of: service.spec.stack ?? "", in: tables)
        let refusals = confinement.refusals(of: service.spec)
        let lifts = refusals.compactMap(\.lift).filter { $0.wayToRoot == nil }
        guard !refusals.isEmpty, lifts.count == refusals.count, !service.spec.hasWholeAPI, !hasReplaceableParts else {
            return false
        }
        let sharesPaths = mountsPaths && confinement.policy.allowances.contains { Self.pathKinds.contains($0.kind) }
        // An unconfined task follows the links that a deployer leaves in a bound folder.
        if sharesPaths, !service.spec.task.isConfined { return false }
        return !sharesPaths && !hasVolumes || lifts.allSatisfy { Self.outerKinds.contains($0.kind) }
    }

    private static let pathKinds: [Allowance.Kind] = [.bind, .volumeDriver]
    /// The exceptions that let a task's processes reach nothing more.
    private static let outerKinds: [Allowance.Kind] = [.port, .host, .alias, .label, .image, .backup]

    /// Whether a name in the spec may stand for other content now: the tag of a stack's image, or a route's secret.
    private var hasReplaceableParts: Bool {
        let ownership = ImageOwnership(tables) { _ in true }
        let tags = service.spec.task.container.imageNames.filter { !$0.contains("@") }
        let secrets = service.spec.httpRoutes.flatMap(\.secrets).compactMap(tables.secret(named:))
        return tags.contains { ownership.ownStack(of: $0) != nil }
            || secrets.contains { $0.meta.specVersion > replacedAt }
    }

    private var mountsPaths: Bool {
        service.spec.task.container.mounts.contains { mount in
            switch mount.source {
            case .bind: true
            case .volume(_, _, let definition): !definition.isFolder
            case .tmpfs, .image: false
            }
        }
    }

    /// Only the nodes know of the volumes that an image declares.
    private var hasVolumes: Bool {
        service.spec.task.container.mounts.contains { if case .volume = $0.source { true } else { false } }
            || tables.nodes.sorted.contains { $0.description?.volumes?.contains { $0.service == service.id } == true }
    }
}
