package import ClusterModel
package import Compose
import DockerSchema
package import SwarmClient
import Synchronization

/// The texts in the dashboard's editor.
package struct StackDraft: Codable, Hashable {
    var name: String
    var compose: String
    /// The ``StackDraftPreview/seen`` of the preview that the user has confirmed.
    var seen: String?
    /// Whether the stack's services and objects that the text lacks are removed, as with `--prune`.
    var prune: Bool?

    /// The texts of the other kept files, by name. Without it, ``compose`` is the only compose file.
    var files: [String: String]?
    /// The ``StackText/version`` that the edit began with, and those that it has deployed.
    var versions: [String]?
    /// The ``StackDraftPreview/questions`` to which the user has agreed.
    var accepted: [String]?

    fileprivate func deployment(_ engine: EngineClient, output: CommandOutput) async throws -> KeptDeployment {
        var stack = try await KeptStack(name, takesLastFiles: files != nil, engine)
        let first = stack.project.notes.composeFiles.first
        if files == nil { stack.project.notes.composeFiles = Array(stack.project.notes.composeFiles.prefix(1)) }
        var texts = files ?? [:]
        for path in stack.project.editablePaths {
            guard let text = path == first ? compose : texts.removeValue(forKey: stack.project.name(of: path)) else {
                continue
            }
            // A browser's editor ends every line with \n.
            let former = FileText.decoded(stack.project.files[path] ?? []) ?? ""
            let own = former.contains("\r\n") ? text.replacing("\n", with: "\r\n") : text
            if own != former { stack.project.files[path] = Array(own.utf8) }
        }
        if let name = texts.keys.min() {
            throw CommandFailure("\(name) is no longer one of the stack's files: begin another edit")
        }
        var engine = engine
        engine.output = output
        return try await KeptDeployment(stack, prunes: prune == true, engine)
    }
}

/// A deployed stack as a compose text.
package struct StackText: Codable, Hashable {
    package var compose: String
    /// Notes on the parts that are missing from the text.
    package var notes: [String]
    /// The name of the kept file that ``compose`` is, and the other files by name.
    var name: String?
    var files: [String: String]?
    var version: String?

    fileprivate init(_ stack: KeptStack) {
        let project = stack.project
        let texts = project.editablePaths.map {
            (project.name(of: $0), FileText.decoded(project.files[$0] ?? []) ?? "")
        }
        (name, compose) = texts.first ?? ("", "")
        (notes, version) = (stack.exportNotes ?? [], stack.version)
        files = Dictionary(texts.dropFirst()) { first, _ in first }
    }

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
    /// The statements to which the user must agree, see ``StackDraft/accepted``.
    var questions: [String]
    /// The ``StackText/version`` after the deployment.
    var version: String
}

extension EngineClient {
    package func stackSource(_ name: String) async throws -> StackText {
        let stack = try await KeptStack(name, self)
        guard stack.hasServices || stack.exportNotes == nil else {
            var failure = CommandFailure("stack \(name) has no services")
            failure.httpStatus = 404
            throw failure
        }
        var (source, muted) = (StackText(stack), self)
        // The preview that precedes a deployment shows the warnings.
        muted.output = CommandOutput { _ in }
        do { source.note(try await KeptDeployment(stack, muted).deployment.preview()) } catch {
            source.notes.append("This text could not be compared with the stack: \(CommandFailure.text(of: error))")
        }
        return source
    }

    package func preview(_ draft: StackDraft) async throws -> StackDraftPreview {
        let text = Mutex("")
        let output = CommandOutput { piece in text.withLock { $0 += piece } }
        let kept = try await draft.deployment(self, output: output)
        let review = try await kept.review(known: draft.versions)
        if draft.versions?.contains(kept.stack.version) == false { kept.stack.textDifference.forEach(output.line) }
        review.lines.forEach(output.line)
        let command =
            draft.files == nil || kept.stack.exportNotes != nil
            ? "deploy -c compose.yml --resolve-image changed" : "edit"
        return StackDraftPreview(
            text: text.withLock { $0 }, isSame: !review.preview.hasChanges, seen: kept.fingerprint,
            command: "swarmctl stack \(command) \(draft.prune == true ? "--prune " : "")\(draft.name)",
            questions: review.questions, version: kept.stack.project.version)
    }

    /// - Throws: ``CommandFailure`` unless the draft and the stack are as they were in the preview, and the user has
    ///   agreed to its questions.
    package func confirmedDeployment(of draft: StackDraft, output: CommandOutput) async throws -> KeptDeployment {
        guard let seen = draft.seen else { throw CommandFailure("nothing was deployed: preview the changes first") }
        let kept = try await draft.deployment(self, output: output)
        guard seen == kept.fingerprint else { throw KeptDeployment.outdatedPreview(of: draft.name) }
        guard kept.stack.project.isUntrusted || draft.versions?.contains(kept.stack.version) == false else {
            return kept
        }
        let again = try await preview(draft)
        guard again.seen == seen else { throw KeptDeployment.outdatedPreview(of: draft.name) }
        if let open = again.questions.first(where: { draft.accepted?.contains($0) != true }) {
            throw CommandFailure("nothing was deployed, because you have not agreed to this: \(open)")
        }
        return kept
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
    func caveats(of preview: StackPreview, isExport: Bool) -> [String] {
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
            guard isExport else { continue }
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
