import AccessSchema
import ClusterModel
import Compose
import DockerSchema
package import SwarmClient

/// A deployment of a ``KeptStack``. It changes the stack only if that is still as it was read.
package struct KeptDeployment: Sendable {
    package struct Review {
        package let preview: StackPreview
        /// The preview, with the effects that a comparison of specs cannot show.
        package let lines: [String]
        /// The statements to which the user must agree one by one.
        package let questions: [String]
        /// The images that neither their registries nor this node have.
        package let missingImages: [String]
    }

    package let stack: KeptStack
    package private(set) var deployment: StackDeployment
    /// The texts that no message may show.
    package let hidden: [String]
    private let prunes: Bool
    private let engine: EngineClient

    /// Only changed images are resolved, so that an edit does not also deploy a tag that has moved.
    ///
    /// - Parameter adapt: completes the policy.
    package init(
        _ stack: KeptStack, prunes: Bool = false, _ engine: EngineClient,
        adapt: (inout DeploymentPolicy) -> Void = { _ in }
    ) async throws {
        let (plan, hidden) = try await stack.plan(engine)
        // Adding it would take credentials from this process's environment, and print a password only once.
        if let location = try await BackupRepositories.missing(for: plan, engine).first {
            throw CommandFailure(
                "x-backup names the repository \(location), which the cluster does not have: add it first with "
                    + "`swarmctl volume repository add`")
        }
        var policy = DeploymentPolicy(resolution: .changed, prunes: prunes)
        policy.way = .editor(original: stack.originalPlan(edited: plan))
        adapt(&policy)
        (self.stack, self.hidden, self.prunes, self.engine) = (stack, hidden, prunes, engine)
        deployment = StackDeployment(plan, policy, engine)
    }

    /// The same deployment, which goes on despite these losses.
    package func accepting(_ losses: [DeploymentLoss]) -> KeptDeployment {
        var copy: KeptDeployment = self
        copy.deployment = deployment.accepting(losses)
        return copy
    }

    /// Prints the warnings.
    ///
    /// - Parameters:
    ///   - known: the versions of the files that the user has seen or deployed; nil if the edit replaces any.
    ///   - isTemplate: whether a stranger has written the files, so that they are checked like a deployer's.
    ///   - agreed: the findings, as `SUBJECT: REASON`, that the user has seen in a template's plan.
    package func review(known: [String]? = nil, isTemplate: Bool = false, agreed: [String] = []) async throws -> Review
    {
        engine.output.warn(of: deployment.plan.earlyWarnings)
        let dryRun = try await DryRun(deployment)
        let preview = try await dryRun.preview()
        var questions: [String] = []
        if known?.contains(stack.version) == false, !stack.textDifference.isEmpty {
            let author = stack.exportNotes == nil ? stack.view.Author.map { " (last deployed by \($0))" } ?? "" : ""
            questions.append(
                "The files of stack \(stack.name), or your right to read them, have changed since this edit began"
                    + "\(author). This overwrites them")
        }
        if stack.project.isUntrusted || isTemplate, !dryRun.survey.isDeployer {
            let survey = dryRun.survey
            let verdict = try await PolicyVerdict(on: survey.plan, removing: survey.removals, ofAnyUser: true, engine)
            let origin = isTemplate ? "These files come from a template" : "A deployer has written these files"
            // A template's plan lists its host names and ports.
            let open: [PolicyFinding] = (verdict?.findings ?? []).filter { finding in
                !isTemplate
                    || !["host", "port"].contains(finding.Option)
                        && !agreed.contains("\(finding.Subject): \(finding.Reason)")
            }
            questions += open.map { "\(origin), and this needs your rights: \($0.Subject): \($0.Reason)" }
        }
        var missing: [String] = []
        for image in dryRun.unavailableImages where (try? await engine.send("GET", ["images", image, "json"])) == nil {
            missing.append(image)
        }
        if isTemplate, !missing.isEmpty {
            questions.append(
                "No registry offers \(missing.joined(separator: ", ")), so the template may be out of date. Name another "
                    + "image, or deploy it only if a node has its own copy")
        }
        let caveats = dryRun.survey.caveats(of: preview, isExport: stack.exportNotes != nil)
        return Review(preview: preview, lines: preview.lines + caveats, questions: questions, missingImages: missing)
    }

    /// The changes in a preview that these variables do not cause, such as `shop_web (deploy.replicas)`.
    package func changes(in preview: StackPreview, besidesThoseOf variables: Set<String>) async throws -> [String] {
        guard preview.hasChanges else { return [] }
        var (former, muted) = (stack, engine)
        former.project.revert(variables, &former.stored)
        muted.output = CommandOutput { _ in }
        let baseline = try await KeptDeployment(former, muted) { $0.deploysEditedFiles = false }.deployment
        let other = try await baseline.preview()
        func fields(_ spec: ServiceSpec?) -> [String: String] {
            spec.map { SpecFields(Docker.ServiceSpec($0)) { $0 }.texts } ?? [:]
        }
        let objects = other.objects.filter { $0.action != .none && preview.objects.contains($0) }
        return objects.map { "\($0.kind) \($0.name)" }
            + other.services.compactMap { service in
                if service.action == .create { return service.name }
                let planned: ServicePlan? = baseline.plan.service(named: service.name)
                let old: [String: String] = fields(planned?.spec)
                let new: [String: String] = fields(deployment.plan.service(named: service.name)?.spec)
                // A default comes with any change of its service.
                let filled: FilledDefaults? = planned?.defaults
                let plain: [String: String] = fields(planned.map { filled?.withheld(from: $0.spec) ?? $0.spec })
                let names = service.changes.map(\.field).filter { old[$0] == new[$0] && old[$0] == plain[$0] }
                return names.isEmpty ? nil : "\(service.name) (\(names.joined(separator: ", ")))"
            }
    }

    package func run() async -> DeploymentOutcome {
        // Another deployment may change the stack while the user decides, or while this one waits for its turn.
        await deployment.run {
            guard fingerprint(of: try await KeptStack(stack.name, engine)) == fingerprint else {
                throw Self.outdatedPreview(of: stack.name)
            }
        }
    }

    static func outdatedPreview(of stack: String) -> CommandFailure {
        CommandFailure(
            "nothing was deployed, because the text or stack \(stack) has changed since the preview: preview the "
                + "changes again")
    }

    /// A hash of the files, and of the objects that their deployment concerns. Valid only in this process.
    var fingerprint: String { fingerprint(of: stack) }

    private func fingerprint(of state: KeptStack) -> String {
        let (plan, objects) = (deployment.plan, state.objects)
        var hasher = Hasher()
        hasher.combine([plan.name, stack.project.version, state.view.Version, "\(prunes)"])
        hasher.combine(stack.project.notes.composeFiles)
        hasher.combine(state.stored)
        let names = Set(
            plan.services.map(\.spec.name) + plan.networks.map(\.name) + (plan.secrets + plan.configs).map(\.name))
        func isConcerned(_ object: String?, _ labels: [String: String]?) -> Bool {
            labels?[StackLabels.namespace] == plan.name || names.contains(object ?? "")
        }
        var specs: [String: Docker.ServiceSpec] = [:]
        for service in objects.services where isConcerned(service.Spec.Name, service.Spec.Labels) {
            if service.isPreDeploy { continue }
            var spec = service.Spec
            // The autoscaler changes the count at any time.
            if ServiceSpec(routesOf: spec).isAutoscaled { spec.Mode = nil }
            specs[service.ID] = spec
        }
        hasher.combine(specs)
        hasher.combine(Set(objects.networks.filter { isConcerned($0.Name, $0.Labels) }.map(\.Id)))
        hasher.combine(Set((objects.secrets + objects.configs).filter { isConcerned($0.Spec.Name, $0.Spec.Labels) }))
        return String(UInt(bitPattern: hasher.finalize()), radix: 16)
    }
}
