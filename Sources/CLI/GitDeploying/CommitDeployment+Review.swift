import AccessSchema
import ClusterModel
import Compose
import Deploying
import DockerSchema
import FoundationEssentials
import Operations
import SourceSchema
import StackClient
import SwarmClient

/// A commit's plan, and the stack that it meets.
struct CommitReview {
    var plan: StackPlan
    var tree: CommitTree
    var checkout: Checkout
    var running: [Docker.ServiceSpec]
    /// The services as the deployed commit has left them; nil if they are not known.
    var committed: [Docker.ServiceSpec]?
    var hasDotEnv: Bool
    /// The losses of ``HiddenFiles``.
    var hidden: [DeploymentLoss]

    /// Git's entries for the source of a bind; nil if it is missing.
    func entries(of bind: RelativeBind) -> [CommitTree.Entry]? {
        guard let real = try? checkout.resolve(bind.path) else { return nil }
        guard real != checkout.root else { return tree.entries }
        return tree.entries.first { $0.path == checkout.shown(real) }.map { [$0] }
    }

    /// False for a file of text: configuration is usually mounted without `:ro`, and so it only gets a warning.
    func holdsData(_ bind: RelativeBind) -> Bool {
        (try? checkout.resolve(bind.path)).map(DataFolders.isText) != true
    }

    /// The relative binds without `:ro` that the running services have as writable paths of their nodes.
    var replacedBinds: [(service: ServicePlan, bind: RelativeBind)] {
        plan.services.flatMap { service -> [(service: ServicePlan, bind: RelativeBind)] in
            guard let old = running.first(where: { $0.Name == service.spec.name }) else { return [] }
            return ReplacedBinds.all(of: service, old).map { (service, $0) }
        }
    }

    /// The losses that only the checkout shows.
    var ownLosses: [DeploymentLoss] {
        hidden + replacedBinds.filter { holdsData($0.bind) }.map { ReplacedBinds.loss(of: $0.bind, in: $0.service) }
    }
}

/// Decides whether a commit is deployed at all, before it builds anything or takes the stack's turn.
extension CommitDeployment {
    /// The commit would lose something by accident.
    struct Hold: Error {
        var message: String
    }

    /// The services of the deployed commit, with the changes of later commits that were cancelled.
    ///
    /// - Returns: nil if no commit has been deployed, or its revision is gone.
    func committedServices() async throws -> [Docker.ServiceSpec]? {
        guard let number = job.Baseline?.Revision else { return nil }
        let revisions = try await engine.rememberedRevisions(ofStack: job.Stack).filter { $0.Number >= number }
        guard let deployed = revisions.last, deployed.Number == number else { return nil }
        var services = deployed.Services
        guard revisions.dropLast().contains(where: { $0.Commit != nil }) else { return services }
        let cancelled = try await engine.deployments(ofStack: job.Stack).filter { $0.cause == .cancelled }
        for (revision, before) in zip(revisions, revisions.dropFirst()).reversed() where revision.Commit != nil {
            let names = cancelled.filter { $0.Commit == revision.Commit }.flatMap(\.Changed)
            for spec in revision.Services where names.contains(spec.Name ?? "") && !before.Services.contains(spec) {
                services = services.filter { $0.Name != spec.Name } + [spec]
            }
        }
        return services
    }

    /// Whether the commit is deployed despite its losses. Without a baseline, no approval could be stored.
    var isApproved: Bool { job.Baseline.map { $0.Approved == commit.id } ?? true }

    func lastDeployment(before review: CommitReview) -> LastDeployment {
        LastDeployment(
            job.Baseline?.Revision == nil ? .beforeFirstCommit : .commit,
            inputs: job.Baseline?.UnsetVariables.map(KnownInputs.init(entries:)), services: review.committed,
            hasDotEnv: review.hasDotEnv, variables: job.Variables ?? [:])
    }

    /// Gives the policy the facts about the deployed commit, and the approval.
    ///
    /// - Throws: ``Hold`` for a loss that is not approved.
    func checkLosses(_ review: CommitReview, _ policy: inout DeploymentPolicy) async throws {
        for (service, bind) in review.replacedBinds where !review.holdsData(bind) {
            engine.output.warning(
                "\(bind.place.lineDescription): the repository's file replaces the node's at \(bind.target) of "
                    + "service \(service.spec.name), and is read-only: add :ro, or mount a named volume for data")
        }
        policy.way = .commit(lastDeployment(before: review))
        let losses: [DeploymentLoss] = try await losses(review, policy)
        if losses.isEmpty { return }
        guard isApproved else {
            let approval =
                job.URL.isEmpty
                ? "git push -o \(PushRequest.approveOption)" : "swarmctl stack approve \(job.Stack) \(commit.shortID)"
            let lines: [String] =
                ["held, because \(losses.summary)", "`\(approval)` deploys the commit all the same."]
                + losses.groups.map { $0[0].remedy + "." }
            throw Hold(message: lines.joined(separator: "\n"))
        }
        // The deployment's own review names the others.
        for loss in review.ownLosses { engine.output.warning("deployed although \(loss.summary)") }
        policy.accept(losses)
    }

    private func losses(_ review: CommitReview, _ policy: DeploymentPolicy) async throws -> [DeploymentLoss] {
        var policy: DeploymentPolicy = policy
        policy.way = .commit(lastDeployment(before: review))
        return try await review.ownLosses + StackDeployment(review.plan, policy, engine).losses()
    }

    /// Whether the commit is empty, which asks to deploy the same files again. Instead of being held, such a commit
    /// leaves the stack alone, with a warning.
    func redeploys(_ review: CommitReview, _ policy: DeploymentPolicy) async throws -> Bool {
        do {
            if !job.URL.isEmpty { _ = try await repository.fetch(branch: job.Branch, from: job.URL, depth: 2) }
        } catch let failure as CommandFailure {
            engine.output.warning(
                "the commit does not count as empty, because its parent cannot be fetched: \(failure.message)")
        }
        guard await repository.isEmpty(commit.id) else { return false }
        let obstacles: [DeploymentLoss] = isApproved ? [] : try await losses(review, policy)
        for loss in obstacles {
            engine.output.warning("the empty commit deploys nothing, because \(loss.summary). \(loss.remedy)")
        }
        return obstacles.isEmpty
    }

    /// Whether a commit that asks for the same as the deployed one has nothing to restore: the stack exists, and the
    /// cluster has its built images and shipped files.
    func isCurrent(_ review: CommitReview) async -> Bool {
        guard
            review.running.contains(where: { $0.Labels?[ServiceSpec.hookLabel] == nil })
                || review.plan.services.isEmpty,
            await engine.withoutLostImages(review.running).count == review.running.count
        else { return false }
        let repository = ShippedFiles.repository(ofStack: job.Stack)
        let mounts = review.running.flatMap { $0.TaskTemplate?.ContainerSpec?.Mounts ?? [] }
        for digest in Set(mounts.compactMap { Shipment.digest(of: $0, in: repository) }) {
            guard (try? await engine.send("GET", ["v2", repository, "manifests", digest])) != nil else { return false }
        }
        return true
    }

    /// Warns of the settings that were changed by hand, and that this commit changes back.
    func warnOfChangesByHand(_ review: CommitReview) {
        func texts(_ spec: Docker.ServiceSpec) -> [String: String] { SpecFields(spec) { $0 }.texts }
        for service in review.plan.services {
            guard let running = review.running.first(where: { $0.Name == service.spec.name }),
                let committed = review.committed?.first(where: { $0.Name == running.Name }), running != committed
            else { continue }
            let (before, now, next) = (texts(committed), texts(running), texts(Docker.ServiceSpec(service.spec)))
            let mounted =
                service.secrets.map { "secrets.\($0.target)" } + service.configs.map { "configs.\($0.target)" }
            let fields = Set(before.keys).union(now.keys).filter { field in
                before[field] != now[field] && next[field] != now[field] && !mounted.contains(field)
                    && !(field == "deploy.replicas" && service.spec.isAutoscaled)
            }
            guard !fields.isEmpty else { continue }
            engine.output.warning(
                "the commit replaces changes by hand to service \(service.spec.name): "
                    + fields.sorted().joined(separator: ", "))
        }
    }
}

extension EngineClient {
    /// Empty for a stack that has been removed.
    fileprivate func rememberedRevisions(ofStack name: String) async throws -> [AccessJSON.Revision] {
        do { return try await get(["stacks", name, "revisions"]) } catch let failure as CommandFailure
            where failure.httpStatus == 404
        {
            return []
        }
    }
}
