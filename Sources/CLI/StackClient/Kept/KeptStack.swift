package import AccessSchema
import ClusterModel
package import Compose
import Crypto
import DockerSchema
import Primitives
package import SwarmClient

/// A stack's files for an editor: the kept ones, or else a text that is written from its running services.
package struct KeptStack: Sendable {
    package let name: String
    package let view: KeptFilesView
    package var project: KeptProject
    /// Identifies the texts as the cluster has them.
    package let version: String
    /// Nil if ``project`` has kept files. Otherwise it says why not, and what the text lacks.
    package private(set) var exportNotes: [String]?
    var stored: StoredVariables
    let objects: StackObjects
    /// The files before any edit.
    let original: KeptProject
    /// False if the text spells out decrypted values.
    private var mayBeKept = true

    package var hasServices: Bool { !objects.services(of: name).isEmpty }

    /// - Parameter takesLastFiles: whether the files that a removed stack has left count.
    package init(_ name: String, takesLastFiles: Bool = true, _ engine: EngineClient) async throws {
        var view = KeptFilesView()
        do {
            // The compose reader says what is wrong with the name.
            if ComposeLoader.isStackName(name) { view = try await engine.keptFiles(ofStack: name) }
        } catch let failure as CommandFailure where failure.isForbidden {
            view.Withheld = true
        }
        (self.name, self.view) = (name, view)
        objects = try await engine.stackObjects()
        stored = try await engine.variables(ofStack: name)
        let services = objects.services(of: name).filter { !$0.isPreDeploy }
        let procedures = services.isEmpty ? [] : try await engine.procedures(ofStack: name)
        if let files = view.Files, !view.Outdated, takesLastFiles || !services.isEmpty {
            var texts: KeptSettings.Texts = [:]
            for spec in services.map(\.Spec) {
                texts[spec.Name ?? ""] = KeptSettings.texts(
                    of: spec, hook: procedures.first { $0.service == spec.Name }?.hook)
            }
            project = try KeptProject(try files.written(), texts: texts)
        } else {
            var values = KeptValues(of: name, objects, procedures: procedures)
            values.stored = stored
            var text = try StackText(name, values.objects, procedures: values.procedures)
            values.complete(&text)
            text.notes[0] = "\(view.lack(inStack: name).capitalizedFirst). \(text.notes[0])"
            (exportNotes, mayBeKept) = (text.notes, values.shown.isEmpty)
            project = KeptProject(text: text.compose, hidden: values.variables)
        }
        (original, version) = (project, project.version)
    }

    /// - Returns: also the texts that no message may show.
    /// - Throws: ``CommandFailure`` with file, line and column.
    package func plan(_ engine: EngineClient) async throws -> (plan: StackPlan, hidden: [String]) {
        let files = project.composeFiles
        var (plan, hidden) = try await engine.plan(of: files) { adapt in
            do throws(ComposeError) { return try project.load(stack: name, stored: stored, prepare: adapt) } catch {
                throw CommandFailure(error.description)
            }
        }
        guard !plan.isBlank else { throw CommandFailure("no services to deploy: add some under services:") }
        try plan.keepAsDeployed(objects)
        if !mayBeKept { plan.kept = nil }
        return (plan, hidden)
    }

    /// The plan of the files before any edit; nil for a new stack, and if they have a fault by now.
    func originalPlan(edited: StackPlan) -> StackPlan? {
        guard hasServices else { return nil }
        return project == original ? edited : try? original.load(stack: name, stored: stored).plan
    }

    /// The edits, in the unified format.
    package var textDifference: [String] { TextDifference.lines(from: original, to: project) }
}

extension EngineClient {
    /// The plan of the kept files; nil if the stack has none that this user can read.
    func lastPlan(ofStack name: String) async throws -> StackPlan? {
        var muted = self
        muted.output = CommandOutput { _ in }
        let kept = try await KeptStack(name, muted)
        // Stored variables may have changed so that the files no longer load.
        return kept.exportNotes == nil ? try? await kept.plan(muted).plan : nil
    }
}

extension KeptProject {
    /// A hash of the files.
    package var version: String {
        var hash = SHA256()
        for (path, bytes) in files.sorted(by: { $0.key < $1.key }) {
            hash.update(data: Array("\(path)\0\(bytes.count)\0".utf8) + bytes)
        }
        return Hexadecimal.text(of: hash.finalize())
    }

    /// The paths of the files that an editor offers, the compose files first.
    package var editablePaths: [String] {
        let others = files.keys.filter { !notes.composeFiles.contains($0) && !notes.encryptedFiles.contains($0) }
        return notes.composeFiles + others.sorted()
    }

    package init(_ files: KeptFiles) throws { try self.init(try files.written()) }
}

extension KeptFilesView {
    /// The reason why the stack has no current files for this user.
    package func lack(inStack name: String) -> String {
        if Withheld { return "the kept files of stack \(name) need more rights than yours" }
        return Outdated
            ? "stack \(name) was last deployed without keeping its files" : "stack \(name) has no kept files"
    }
}

extension String {
    fileprivate var capitalizedFirst: String { prefix(1).uppercased() + dropFirst() }
}
