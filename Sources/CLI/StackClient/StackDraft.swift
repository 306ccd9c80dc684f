package import ClusterModel
package import Compose
import DockerSchema
package import SwarmClient
import Synchronization

/// A compose text without a file, such as one from the dashboard's editor.
package struct StackDraft: Codable, Hashable {
    var name: String
    var compose: String
    /// The ``StackDraftPreview/seen`` of the preview that the user has confirmed.
    var seen: String?
    /// Whether the stack's services and objects that the text lacks are removed, as with `--prune`.
    var prune: Bool?

    fileprivate var prunes: Bool { prune == true }

    /// - Throws: ``CommandFailure`` with line and column.
    fileprivate func plan(_ kept: KeptValues) throws -> StackPlan {
        var plan: StackPlan
        do {
            plan = try ComposeLoader.load(
                standalone: ComposeFile(name: "compose.yml", bytes: Array(compose.utf8)), stack: name,
                variables: kept.variables, stored: kept.stored)
        } catch { throw CommandFailure(error.description) }
        guard !plan.isBlank else { throw CommandFailure("no services to deploy: add some under services:") }
        plan.labelEncryptedSettings()
        plan.warnings += try plan.exposures().map { ComposeWarning($0, at: Place(file: "compose.yml"), cause: .hint) }
        return plan
    }

    /// A hash of the draft and of the objects that its deployment concerns. Valid only in this process.
    fileprivate func fingerprint(_ plan: StackPlan, _ objects: StackObjects) -> String {
        var hasher = Hasher()
        hasher.combine([name, compose, "\(prunes)"])
        hasher.combine(plan.services.map(\.storedValues))
        hasher.combine(plan.storedSecrets)
        let names = Set(
            plan.services.map(\.spec.name) + plan.networks.map(\.name) + (plan.secrets + plan.configs).map(\.name))
        func isConcerned(_ object: String?, _ labels: [String: String]?) -> Bool {
            labels?[StackLabels.namespace] == name || names.contains(object ?? "")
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

/// A deployed stack as a compose text.
package struct StackText: Codable, Hashable {
    package var compose: String
    /// Notes on the parts that are missing from the text.
    package var notes: [String]

    package init(_ stack: String, _ objects: StackObjects, procedures: [ServiceProcedure]) throws {
        notes = [
            "This text is written from the running services. The cluster does not keep comments, build and "
                + "pull_policy. It keeps x-pre-deploy and the conditions of depends_on only from deployments by swarmctl "
                + "0.6.0 or later. If the stack needs what is missing, add it again."
        ]
        var specs: [String: ServiceSpec] = [:]
        for service in objects.services(of: stack) where !service.isPreDeploy {
            var spec = try ServiceSpec(service.Spec, resolving: objects.references)
            guard spec.name.hasPrefix("\(stack)_") else {
                notes.append("Service \(spec.name) is not in the text, because its name does not begin with \(stack)_.")
                continue
            }
            // A deployment keeps the digest only if the text names the image as the last deployment did.
            if let named = spec.labels[StackLabels.image],
                TaggedImage(spec.task.container.image).isMeant(by: TaggedImage(named))
            {
                spec.task.container.image = named
            } else if case let tagged = ImageText.withoutDigest(spec.task.container.image),
                tagged.split(separator: "/").last?.contains(":") == true
            {
                // Another command has set the image. With its digest in the text, a new tag would change nothing.
                spec.task.container.image = tagged
            }
            if spec.task.container.image.contains("@") {
                notes.append("The image of \(spec.name) has a digest: remove @sha256:… if you change its tag.")
            }
            specs[String(spec.name.dropFirst(stack.count + 1))] = spec
        }
        let written = StackWriter.text(of: stack, services: specs, procedures: procedures, networks: objects.networks)
        compose = written.text
        if let fault = written.fault {
            notes.append("All services have x-swarm-defaults: false, because the text has an error: \(fault.message)")
        }
    }

    /// Notes what a deployment of the unchanged text would change.
    mutating func note(_ preview: StackPreview) {
        for service in preview.services where service.action != .none {
            let fields = service.changes.map(\.field).joined(separator: ", ")
            notes.append(
                "Even without an edit, this text updates service \(service.name)"
                    + (fields.isEmpty ? "" : " (\(fields))") + ": see the preview.")
        }
    }
}

package struct StackDraftPreview: Codable, Hashable {
    /// The output of `stack diff`, with its warnings.
    var text: String
    var isSame: Bool
    /// Identifies the draft and the stack's state, see ``StackDraft/seen``.
    var seen: String
    /// The command that deploys the same text.
    var command: String
}

extension EngineClient {
    package func stackSource(_ name: String) async throws -> StackText {
        let objects = try await stackObjects()
        guard !objects.services(of: name).isEmpty else {
            var failure = CommandFailure("stack \(name) has no services")
            failure.httpStatus = 404
            throw failure
        }
        let kept = try await keptValues(of: name, objects)
        var source = try StackText(name, kept.objects, procedures: kept.procedures)
        kept.complete(&source)
        do {
            let plan = try StackDraft(name: name, compose: source.compose).plan(kept)
            // The preview that precedes a deployment shows the warnings.
            source.note(try await deployment(of: plan, prunes: false, output: CommandOutput { _ in }).preview())
        } catch {
            source.notes.append("This text could not be compared with the stack: \(CommandFailure.text(of: error))")
        }
        return source
    }

    package func preview(_ draft: StackDraft) async throws -> StackDraftPreview {
        let objects = try await stackObjects()
        let plan = try draft.plan(try await keptValues(of: draft.name, objects))
        let text = Mutex("")
        let output = CommandOutput { piece in text.withLock { $0 += piece } }
        try await refuseNewRepositories(of: plan)
        // The fingerprint is taken first, so that a concurrent change invalidates it.
        let seen = draft.fingerprint(plan, objects)
        output.warn(of: plan.warnings)
        let dryRun = try await DryRun(deployment(of: plan, prunes: draft.prunes, output: output))
        let preview = try await dryRun.preview()
        (preview.lines + dryRun.survey.caveats(of: preview)).forEach(output.line)
        return StackDraftPreview(
            text: text.withLock { $0 }, isSame: !preview.hasChanges, seen: seen,
            command: "swarmctl stack deploy -c compose.yml --resolve-image changed \(draft.prunes ? "--prune " : "")"
                + plan.name)
    }

    /// - Returns: the plan for ``run(_:_:output:)``.
    /// - Throws: ``CommandFailure`` unless the draft and the stack are as they were in the preview.
    package func confirmedPlan(of draft: StackDraft) async throws -> StackPlan {
        let plan = try draft.plan(try await keptValues(of: draft.name, try await stackObjects()))
        try await checkSeen(draft, plan)
        return plan
    }

    package func run(_ draft: StackDraft, _ plan: StackPlan, output: CommandOutput) async throws {
        try await refuseNewRepositories(of: plan)
        let deployment = deployment(of: plan, prunes: draft.prunes, output: output)
        // Another deployment may change the stack while this one waits for its turn.
        let outcome = await deployment.run(confirm: { try await checkSeen(draft, plan) })
        if let failure = outcome.failure { throw failure }
    }

    /// Adding a backup repository would take credentials from the dashboard's environment, and print a password only
    /// once.
    private func refuseNewRepositories(of plan: StackPlan) async throws {
        guard let location = try await BackupRepositories.missing(for: plan, self).first else { return }
        throw CommandFailure(
            "x-backup names the repository \(location), which the cluster does not have: add it first with "
                + "`swarmctl volume repository add`")
    }

    private func keptValues(of stack: String, _ objects: StackObjects) async throws -> KeptValues {
        // A new stack has no revisions, and its name is yet to be checked.
        let hooks = objects.services(of: stack).isEmpty ? [] : try await procedures(ofStack: stack)
        var kept = KeptValues(of: stack, objects, procedures: hooks)
        kept.stored = try await variables(ofStack: stack)
        return kept
    }

    private func checkSeen(_ draft: StackDraft, _ plan: StackPlan) async throws {
        guard let seen = draft.seen else { throw CommandFailure("nothing was deployed: preview the changes first") }
        guard seen == draft.fingerprint(plan, try await stackObjects()) else {
            throw CommandFailure(
                "nothing was deployed, because the text or stack \(plan.name) has changed since the preview: preview "
                    + "the changes again")
        }
    }

    /// Only changed images are resolved, so that an edit does not also deploy a tag that has moved.
    private func deployment(of plan: StackPlan, prunes: Bool, output: CommandOutput) -> StackDeployment {
        var engine = self
        engine.output = output
        return StackDeployment(plan, DeploymentPolicy(resolution: .changed, prunes: prunes), engine)
    }

    package func stackObjects() async throws -> StackObjects {
        var objects = StackObjects()
        try await objects.look(self)
        objects.services = try await get(["services"], as: [Docker.Service].self)
        return objects
    }
}

extension StackSurvey {
    /// The effects of editing a ``StackText`` that a comparison of specs cannot show.
    fileprivate func caveats(of preview: StackPreview) -> [String] {
        let changed = Set(preview.services.filter { $0.action != .none }.map(\.name))
        var (lines, unprepared): ([String], [String]) = ([], [])
        for service in plan.services where changed.contains(service.spec.name) {
            let name = service.spec.name
            guard let existing = objects.service(named: name) else { continue }
            let old = TaggedImage(existing.Spec.TaskTemplate?.ContainerSpec?.Image ?? "")
            let new = TaggedImage(service.spec.task.container.image)
            // A digest that the deployment has looked up is not in the label.
            if new.name != old.name, let digest = old.digest,
                TaggedImage(service.spec.labels[StackLabels.image] ?? "").digest == digest
            {
                lines.append("WARNING: \(name) keeps running the same image: remove @sha256:… to get \(new.name)")
            }
            let unconditional = service.dependencies.filter { $0.condition == .started }
                .map { "\(plan.name)_\($0.service)" }.filter(changed.contains)
            if !unconditional.isEmpty {
                lines.append(
                    "\(name) waits only for the start of \(unconditional.joined(separator: ", ")): its depends_on "
                        + "asks for neither service_healthy nor service_completed_successfully")
            }
            if service.preDeploy == nil, !old.isMeant(by: new) { unprepared.append(name) }
        }
        if !unprepared.isEmpty {
            lines.append("No x-pre-deploy runs before the new image of: \(unprepared.joined(separator: ", "))")
        }
        return lines
    }
}

extension StackPlan {
    /// Whether it has nothing to deploy, which is probably a mistake.
    package var isBlank: Bool { services.isEmpty && secrets.isEmpty && configs.isEmpty && !hasNoServicesOnPurpose }
}
