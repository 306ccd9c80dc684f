import ClusterModel
import DockerSchema

/// The variables that the managers store for a stack.
public struct StoredVariables: Hashable, Sendable {
    public var values: [String: String]
    /// The names whose values a user with fewer rights has chosen. They may only be passed on to containers, and never
    /// choose a mount, an image, a command or a file of this machine.
    public var untrusted: [String]
    /// The names that this deployment is about to store.
    public var justSet: Set<String> = []

    public init(_ values: [String: String] = [:], untrusted: [String] = []) {
        self.values = values
        self.untrusted = untrusted
    }
}

/// A value of a container's environment, with the names of stored variables in place of their values.
public struct VariableTemplate: Hashable, Sendable {
    /// Text and names in turn, beginning with text.
    fileprivate var parts: [String]

    /// Reads ``StackLabels/templates``, by the names in the environment. A damaged label has none.
    public static func all(in labels: [String: String]) -> [String: VariableTemplate] {
        let bytes = Array((labels[StackLabels.templates] ?? "{}").utf8)
        let rows = (try? DockerJSON.decode([String: [String]].self, from: bytes)) ?? [:]
        return rows.mapValues { VariableTemplate(parts: $0) }
    }

    public func text(_ variable: (String) -> String) -> String {
        parts.indices.map { $0.isMultiple(of: 2) ? parts[$0] : variable(parts[$0]) }.joined()
    }
}

extension ComposeLoader {
    /// Adds the variables that the managers store for the stack. The caller's environment overrides them. Env files
    /// are added afterwards, so that their lines can use them.
    ///
    /// - Parameters:
    ///   - files: a value that these compose files spell out, such as a service's name, is not masked.
    ///   - envFiles: the env files that override them too.
    public mutating func addEnvironment(
        stored offered: StoredVariables, for files: [ComposeFile], overriddenBy envFiles: [ComposeFile] = []
    ) throws(ComposeError) {
        let all = offered.values
        if all.isEmpty { return }
        var scratch = Diagnostics()
        let known = environment.merging(all) { own, _ in own }
        let given = try variables(of: envFiles, environment: known, skipsFaults: false, &scratch)
        stored = all.filter { name, value in (environment[name] ?? given[name] ?? value) == value }
        overridden = all.keys.filter { stored[$0] == nil }.sorted()
        for name in offered.untrusted where stored[name] != nil && environment[name] == nil {
            diagnostics.untrustedVariables[name] = name
        }
        diagnostics.justSetVariables = offered.justSet
        environment.merge(stored) { own, _ in own }
        let texts: [String] = files.map { String(decoding: $0.bytes, as: UTF8.self) } + [stack ?? ""]
        clearText.note(stored: stored.filter { _, value in !value.isEmpty && !texts.contains { $0.contains(value) } })
    }

    /// Hints about the stored variables that have no effect.
    func hintsOnStoredVariables(used: Set<String>, at place: Place) -> [ComposeWarning] {
        let unused = stored.keys.filter { !used.contains($0) && !$0.hasPrefix("COMPOSE_") && !$0.hasPrefix("SWARM_") }
        var hints: [String] = []
        if let first = unused.min() {
            hints.append(
                "a service gets a stored variable only by its name, as in `environment: [\(first)]`. These are not "
                    + "used: \(unused.sorted().joined(separator: ", "))")
        }
        if !overridden.isEmpty {
            var source = checkout == nil ? "the shell or --env-file" : "`git follow`"
            if kept != nil { source = "until you set them again, a kept value" }
            hints.append("\(source) overrides these stored variables: \(overridden.joined(separator: ", "))")
        }
        return hints.map { ComposeWarning($0, at: place, cause: .hint) }
    }
}

extension ComposeError {
    fileprivate static func untrusted(_ name: String, in setting: String, at place: Place) -> ComposeError {
        ComposeError(
            "a deployer has stored \(name), which would decide \(setting) with your rights: check it with "
                + "`swarmctl stack config --decrypt`, and store it yourself", at: place)
    }
}

extension Element {
    /// Checks a file as it is written, before any other that it names is read.
    func checkUses(ofUntrusted origins: [String: String], at path: [String] = []) throws(ComposeError) {
        if origins.isEmpty { return }
        // The loader itself obeys these.
        var names = path.isEmpty ? ["COMPOSE_PROFILES", "HOME", "VIRTUAL_HOST", "VIRTUAL_HOST_MULTIPORTS"] : []
        switch content {
        case .null: break
        case .list(let items): for item in items { try item.checkUses(ofUntrusted: origins, at: path) }
        case .map(let entries):
            for entry in entries { try entry.value.checkUses(ofUntrusted: origins, at: path + [entry.key]) }
        case .scalar(let scalar):
            var written = scalar.written ?? ""
            let keys = Array(path.dropFirst(2).drop { $0 == "x-pre-deploy" })
            if path.first == "services", keys.first == "environment" {
                let name = keys.count > 1 ? keys[1] : String(written.prefix { $0 != "=" })
                if !name.hasPrefix("VIRTUAL_HOST") { written = name }
            }
            if keys != ["content"] { names += Element.variableNames(in: written) }
        }
        guard let name = names.compactMap({ origins[$0] }).first else { return }
        throw ComposeError.untrusted(name, in: path.isEmpty ? "the stack" : path.joined(separator: "."), at: place)
    }

    /// Like ``mentionedVariables``, but without any text that may be a value.
    func namedVariables(below key: String) -> [String] {
        let takesNames = key == "environment" || key == "args"
        switch content {
        case .null: return []
        case .scalar(let scalar):
            if let written = scalar.written ?? scalar.writtenInList { return Element.variableNames(in: written) }
            return takesNames && !scalar.text.contains("=") ? [scalar.text] : []
        case .list(let items): return items.flatMap { $0.namedVariables(below: key) }
        case .map(let entries):
            return entries.flatMap { takesNames && $0.value.isNull ? [$0.key] : $0.value.namedVariables(below: $0.key) }
        }
    }

    /// The names of the variables that it may take, by interpolation or by a name without a value.
    var mentionedVariables: Set<String> {
        switch content {
        case .null: return []
        case .scalar(let scalar):
            return Set(Element.variableNames(in: scalar.written ?? scalar.writtenInList) + [scalar.text])
        case .list(let items): return Set(items.flatMap(\.mentionedVariables))
        case .map(let entries):
            return entries.reduce(into: Set<String>()) { names, entry in
                if entry.value.isNull { names.insert(entry.key) }
                names.formUnion(entry.value.mentionedVariables)
            }
        }
    }
}

extension ServiceReader {
    /// Checks a variable that a setting takes without a `$` in the compose file.
    func checkTrust(of name: String, in field: Field) throws(ComposeError) {
        guard let origin = stack.diagnostics.untrustedVariables[name] else { return }
        throw ComposeError.untrusted(origin, in: field.path, at: field.place)
    }

    /// The stored values that the service takes, itself or through the lines of env files.
    var storedValues: [String] {
        if stack.loader.stored.isEmpty { return [] }
        let names = service.element.mentionedVariables.union(storedInPlaceOfLines)
        let given = stack.environment(at: service.place)
        let hasFiles = service["env_file"] != nil || service["label_file"] != nil
        let taken = stack.loader.stored.filter { name, value in
            if names.contains(name) { return true }
            guard stack.diagnostics.variablesInLines.contains(name) else { return false }
            return hasFiles || names.contains { given[$0]?.contains(value) == true }
        }
        return taken.values.filter { !$0.isEmpty }.sorted()
    }

    /// The value of ``StackLabels/templates``; nil if no stored variable reaches the environment by its name.
    func variableTemplates() throws(ComposeError) -> String? {
        let stored = stack.loader.stored
        if stored.isEmpty { return nil }
        let secrets = stack.loader.clearText.values + Array(stack.loader.clearText.stored.values)
        var rows: [String: [String]] = [:]
        for name in storedInPlaceOfLines { rows[name] = ["", name, ""] }
        for pair in try service["environment"]?.pairs() ?? [] {
            rows[pair.key] = pair.value == nil && stored[pair.key] != nil ? ["", pair.key, ""] : nil
            guard let value = pair.value, case .scalar(let scalar) = pair.field.element.content,
                let written = scalar.written ?? scalar.writtenInList
            else { continue }
            var variables = stack.environment(at: pair.field.place)
            // No value has a zero byte.
            for name in Element.variableNames(in: written) where stored[name] != nil { variables[name] = "\0\(name)\0" }
            guard let marked = try? Interpolation(variables: variables).apply(to: written).text else { continue }
            let parts = marked.utf8.dropFirst(scalar.text.utf8.count - value.utf8.count)
                .split(separator: 0, omittingEmptySubsequences: false).map { String(decoding: $0, as: UTF8.self) }
            let template = VariableTemplate(parts: parts)
            let (filled, rest) = (template.text { stored[$0] ?? "" }, template.text { _ in "\0" })
            let isClear = !secrets.contains { $0.utf8.count >= ComposeLimits.maskedBytes && rest.contains($0) }
            if parts.count > 1, filled == value, isClear { rows[pair.key] = parts }
        }
        // Encoding cannot fail for strings.
        return rows.isEmpty ? nil : try? DockerJSON.text(rows)
    }
}
