import ClusterModel

/// The variables that a service gets through an `env_file` that also fills in `${NAME}`, such as `.env`. A stored
/// variable overrides such a line, so that it has one value in all services. Other env files belong to their services,
/// and may give one name different values on purpose.
public struct DotEnvLines: Hashable, Sendable {
    /// Who has chosen the value that replaces a line.
    public enum Origin: Hashable, Sendable {
        case stored
        /// See ``StoredVariables/justSet``.
        case justSet
        /// See ``StoredVariables/untrusted``.
        case deployer
    }

    public var names: Set<String> = []
    /// Only the lines whose own value is another. A line with the same value stays as it is, because labelling it as a
    /// stored value would replace the tasks.
    public var overridden: [String: Origin] = [:]
}

extension ComposeLoader {
    /// Names the env files besides `.env` that fill in `${NAME}`, by their absolute paths.
    public mutating func note(variableFiles paths: [String]) {
        diagnostics.inputs.variableFiles.formUnion(paths.map { ProjectFolder.absolute($0, in: folder) })
    }

    /// The variables that replace their lines of `.env`. Where the shell overrides a stored one, its value applies.
    fileprivate func replacesLine(of name: String) -> Bool {
        stored[name] != nil || overridden.contains(name) || kept?.revertedLines.contains(name) == true
    }
}

extension ServiceReader {
    /// Whether an item of `env_file` names a file that also fills in `${NAME}`.
    func isVariableFile(_ item: Field) -> Bool {
        guard let field = item.element.isMap ? item.written("path") : item,
            let path = try? stack.absolutePath(field.nonEmptyText(), of: field)
        else { return false }
        return path == ProjectFolder.absolute(".env", in: stack.loader.folder)
            || stack.diagnostics.inputs.variableFiles.contains(path)
    }

    /// Notes the service's ``DotEnvLines``.
    ///
    /// - Parameter lines: the values of those that no later file and no `environment` replaces.
    /// - Returns: the values that take their place.
    mutating func overrides(ofDotEnvLines lines: [String: String], at place: Place) throws(ComposeError)
        -> [String: String]
    {
        if lines.isEmpty { return [:] }
        var noted = DotEnvLines(names: Set(lines.keys))
        var values: [String: String] = [:]
        for (name, written) in lines where stack.loader.replacesLine(of: name) {
            guard let value = stack.loader.environment[name], value != written else { continue }
            try stack.diagnostics.budget.spend(bytes: value.utf8.count, at: place)
            values[name] = value
            noted.overridden[name] = origin(ofStored: name)
            stack.diagnostics.inputs.lineNames.insert(name)
        }
        stack.diagnostics.dotEnvLines[spec.name] = noted
        return values
    }

    private func origin(ofStored name: String) -> DotEnvLines.Origin {
        if stack.diagnostics.justSetVariables.contains(name) { return .justSet }
        return stack.diagnostics.untrustedVariables[name] == nil ? .stored : .deployer
    }

    /// The stored variables that replace the service's lines of `.env`.
    var storedInPlaceOfLines: [String] {
        let overridden: [String: DotEnvLines.Origin] = stack.diagnostics.dotEnvLines[spec.name]?.overridden ?? [:]
        return overridden.keys.filter { stack.loader.stored[$0] != nil }
    }
}

extension KeptProject {
    /// Compose takes these from the shell, where they describe the machine and not the containers.
    private static let shellNames: Set<String> = ["HOME", "PWD"]

    private var dotEnvPath: String { path(of: ".env") }

    /// The text of the kept `.env`.
    public var dotEnvText: String? { files[dotEnvPath].flatMap { FileText.decoded(envFile: $0) } }

    /// Adds `NAME=${NAME}` to `.env` for each stored variable that it lacks, if a service reads that file. Under Compose
    /// the value would be a line there, and so reach that service.
    ///
    /// - Returns: the names that have got a line.
    public mutating func addDotEnvLines(for names: [String], stack: String, stored: StoredVariables) -> [String] {
        let former: [UInt8]? = files[dotEnvPath]
        guard notes.isFromBrowser || former != nil, !notes.encryptedFiles.contains(dotEnvPath),
            let text = FileText.decoded(envFile: former ?? [])
        else { return [] }
        let present: [String: String] = ComposeLoader.settings(
            inEnvironmentFile: former ?? [], environment: stored.values)
        let missing: [String] = names.filter { present[$0] == nil && !Self.shellNames.contains($0) }.sorted()
        if missing.isEmpty { return [] }
        let end: String = text.contains("\r\n") ? "\r\n" : "\n"
        var longer: String = text.last?.isNewline == false ? text + end : text
        for name in missing {
            // A name with a dot cannot be interpolated.
            longer += (name.contains { ".-".contains($0) } ? name : "\(name)=${\(name)}") + end
        }
        var trial = self
        trial.files[dotEnvPath] = Array(longer.utf8)
        // Files with a fault get the lines too, so that its message is not about a `.env` that would have been written.
        if let plan = try? trial.load(stack: stack, stored: stored).plan,
            plan.dotEnvLines.values.allSatisfy({ $0.names.isDisjoint(with: missing) })
        {
            return []
        }
        self = trial
        return missing
    }
}
