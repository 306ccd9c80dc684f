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

    /// The texts of the other files that have changed, by name. A stack from the browser also takes new ones.
    var files: [String: String]?
    /// The names of the files that a stack from the browser loses.
    var removed: [String]?
    /// The names of the missing sources of binds that the user has called folders.
    var folders: [String]?
    /// Whether the page for a new stack has deployed under this name already.
    var isRepeated: Bool?
    /// The values that the deployment stores as the stack's variables.
    var variables: [String: String]?
    /// The ID of the application, if the texts come from a catalogue.
    var template: String?
    /// The settings of that template that its plan has shown, which are not asked for again.
    var agreed: [String]?
    /// The ``StackText/version`` that the edit began with, and those that it has deployed. Without any, ``compose`` is
    /// the only compose file.
    var versions: [String]?
    /// The ``StackDraftPreview/questions`` to which the user has agreed.
    var accepted: [String]?

    /// - Parameter storedNames: the names of the ``variables`` that have just been stored.
    fileprivate func deployment(_ engine: EngineClient, output: CommandOutput, storedNames: [String] = [])
        async throws -> KeptDeployment
    {
        var stack = try await KeptStack(name, takesLastFiles: versions != nil, engine)
        if template != nil, stack.hasServices, versions?.contains(stack.version) != true {
            throw CommandFailure("stack \(name) exists already: choose another name")
        }
        try apply(to: &stack.project)
        let values = variables ?? [:]
        if !values.isEmpty { output.line("Variables to store: \(values.keys.sorted().joined(separator: ", "))") }
        for key in values.keys.sorted() where (stack.stored.values[key] ?? values[key]) != values[key] {
            output.warning("this replaces the stored value of \(key)")
        }
        for (key, value) in values { (stack.stored.values[key], stack.project.values[key]) = (value, nil) }
        stack.stored.untrusted.removeAll { values[$0] != nil }
        stack.stored.justSet = Set(values.keys)
        let added: [String] = stack.project.addDotEnvLines(
            for: Array(values.keys) + storedNames, stack: name, stored: stack.stored)
        if !added.isEmpty, storedNames.isEmpty {
            output.line("Added to .env, for the services that read it: \(added.joined(separator: ", "))")
        }
        var engine = engine
        engine.output = output
        let kept = try await KeptDeployment(stack, prunes: prune == true, engine)
        // Nothing else has the files that were written in a browser.
        let plan = kept.deployment.plan
        if plan.kept?.notes.isFromBrowser == true, stack.project.files.count > 1, try plan.writtenFiles() == nil {
            throw Self.excess
        }
        return kept
    }

    private static var excess: CommandFailure {
        CommandFailure(
            "a stack keeps at most \(CommandLimits.draftFiles) files with \(DeploymentLimits.keptFileBytes) bytes in "
                + "all: deploy it from git or from a folder")
    }

    private func apply(to project: inout KeptProject) throws {
        if versions == nil { project.notes.composeFiles = Array(project.notes.composeFiles.prefix(1)) }
        // An edit keeps the stored ID, but a text that replaces the files does not.
        if versions == nil || template != nil { project.notes.template = template }
        let (first, editable) = (project.notes.composeFiles.first ?? "", project.editablePaths)
        var texts = [first: compose]
        for (name, text) in (files ?? [:]).sorted(by: { $0.key < $1.key }) {
            let path = project.path(of: name)
            guard project.notes.isFromBrowser || editable.contains(path) else {
                throw CommandFailure(
                    "\(name) is not one of the files of stack \(self.name), which was deployed from a folder: add it "
                        + "there, or begin another edit")
            }
            guard path != project.folder, path != "/", texts.updateValue(text, forKey: path) == nil else {
                throw CommandFailure("\"\(name)\" cannot be a file's name: choose another")
            }
        }
        for path in (removed ?? []).map(project.path) where project.notes.isFromBrowser { project.files[path] = nil }
        for (path, text) in texts {
            // A browser's editor ends every line with \n.
            let former = project.files[path].flatMap { FileText.decoded($0) }
            let own = former?.contains("\r\n") == true ? text.replacing("\n", with: "\r\n") : text
            if own != former { project.files[path] = Array(own.utf8) }
        }
        guard project.notes.isFromBrowser else { return }
        project.declareFolders(folders ?? [])
        guard project.files.count <= CommandLimits.draftFiles else { throw Self.excess }
        if let path = texts.keys.sorted().first(where: { path in project.paths(at: path).contains { $0 != path } }) {
            throw CommandFailure("\(project.name(of: path)) is both a file and a folder: remove one of them")
        }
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
    /// Whether files may be added and removed.
    var takesFiles: Bool?
    /// The names of the variables whose values are kept with the files.
    var keptValues: [String]?
    /// The names of the relative folders that have volumes.
    var folders: [String]?

    fileprivate init(_ stack: KeptStack) {
        let project = stack.project
        let texts = project.editablePaths.map {
            (project.name(of: $0), FileText.decoded(project.files[$0] ?? []) ?? "")
        }
        (name, compose) = texts.first ?? ("", "")
        (notes, version) = (stack.exportNotes ?? [], stack.version)
        (takesFiles, keptValues) = (project.notes.isFromBrowser, project.values.keys.sorted())
        files = Dictionary(texts.dropFirst()) { first, _ in first }
        folders = project.folderNames
    }

    /// - Parameter loaded: gets the text's plan, if the writer has loaded it.
    package init(
        _ stack: String, _ objects: StackObjects, procedures: [ServiceProcedure],
        loaded: (StackPlan?) -> Void = { _ in }
    ) throws {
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
        loaded(written.plan)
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
    /// Whether the deployment would be refused, whatever the user agrees to.
    var isRefused: Bool
    /// Identifies the draft and the stack's state, see ``StackDraft/seen``.
    var seen: String
    /// The command that deploys the same text.
    var command: String
    /// The statements to which the user must agree, see ``StackDraft/accepted``.
    var questions: [String]
    /// The ``StackText/version`` after the deployment.
    var version: String
    /// The text of `.env` after the deployment, which may have new lines for the ``StackDraft/variables``.
    var dotEnv: String?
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
        let known = draft.template != nil ? nil : draft.versions
        let review = try await kept.review(known: known, isTemplate: draft.template != nil, agreed: draft.agreed ?? [])
        if known?.contains(kept.stack.version) == false { kept.stack.textDifference.forEach(output.line) }
        review.lines.forEach(output.line)
        let command =
            draft.versions == nil || kept.stack.exportNotes != nil
            ? "deploy -c compose.yml --resolve-image changed" : "edit"
        let pairs = (draft.variables ?? [:]).keys.sorted().map { "\($0)=VALUE" }.joined(separator: " ")
        let storing = pairs.isEmpty ? "" : "swarmctl stack env set \(draft.name) \(pairs) && "
        return StackDraftPreview(
            text: text.withLock { $0 }, isSame: !review.preview.hasChanges, isRefused: review.preview.isRefused,
            seen: kept.fingerprint,
            command: "\(storing)swarmctl stack \(command) \(draft.prune == true ? "--prune " : "")\(draft.name)",
            questions: review.preview.losses.map(\.question) + review.questions, version: kept.stack.project.version,
            dotEnv: pairs.isEmpty ? nil : kept.stack.project.dotEnvText)
    }

    /// Stores the draft's variables.
    ///
    /// - Throws: ``CommandFailure`` unless the draft and the stack are as they were in the preview, and the user has
    ///   agreed to its questions.
    package func confirmedDeployment(of draft: StackDraft, output: CommandOutput) async throws -> KeptDeployment {
        guard let seen = draft.seen else { throw CommandFailure("nothing was deployed: preview the changes first") }
        let kept = try await draft.deployment(self, output: output)
        guard seen == kept.fingerprint else { throw KeptDeployment.outdatedPreview(of: draft.name) }
        let isForeign = kept.stack.project.isUntrusted || draft.template != nil
        if isForeign || draft.versions?.contains(kept.stack.version) == false {
            let again = try await preview(draft)
            guard again.seen == seen else { throw KeptDeployment.outdatedPreview(of: draft.name) }
            if let open = again.questions.first(where: { draft.accepted?.contains($0) != true }) {
                throw CommandFailure("nothing was deployed, because you have not agreed to this: \(open)")
            }
        }
        let losses: [DeploymentLoss] = try await kept.deployment.losses()
        if let open = losses.first(where: { draft.accepted?.contains($0.question) != true }) {
            throw CommandFailure("nothing was deployed: \(open.summary).\n\(open.remedy), or check its box.")
        }
        guard let values = draft.variables, !values.isEmpty else { return kept.accepting(losses) }
        _ = try await storeVariables(ofStack: draft.name, setting: values)
        // That has changed the stack, so it is read again.
        var rest = draft
        rest.variables = nil
        let next = try await rest.deployment(self, output: output, storedNames: Array(values.keys))
        guard next.stack.version == kept.stack.version, next.stack.stored.values == kept.stack.stored.values else {
            throw KeptDeployment.outdatedPreview(of: draft.name)
        }
        return next.accepting(losses)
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
