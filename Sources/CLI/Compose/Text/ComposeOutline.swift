import ClusterModel
import Primitives

/// The services of a compose text and the inputs that it needs, for an editor. It is read without any variable's value.
public struct ComposeOutline: Codable, Hashable, Sendable {
    public struct Variable: Codable, Hashable, Sendable {
        public var name: String
        /// The text that applies without a value; nil if the variable needs one.
        public var fallback: String?
    }

    public var services: [String] = []
    /// In the order of their first use, without those that have a value in `.env`.
    public var variables: [Variable] = []
    /// The relative paths that need a file, as ``KeptProject/name(of:)`` spells them. A bound one may instead get files
    /// below it, or be among the ``binds``.
    public var files: [String] = []
    /// The relative paths that can be files or empty folders. Those among the ``files`` are no folders by default.
    public var binds: [String] = []

    /// - Throws: ``ComposeError`` if the text is not YAML.
    public init(_ file: ComposeFile, dotEnv: [UInt8]) throws(ComposeError) {
        let root = try YAMLReader.uninterpolated(file)
        var known = ComposeLoader.settings(inEnvironmentFile: dotEnv).filter { !$0.value.isEmpty }
        known["COMPOSE_PROJECT_NAME"] = "stack"
        var positions: [String: Int] = [:]
        func note(_ name: String, fallback: String?) {
            guard known[name] == nil, !name.isEmpty else { return }
            if let position = positions[name] {
                if fallback == nil { variables[position].fallback = nil }
            } else if variables.count < ComposeLimits.outlinedVariables {
                positions[name] = variables.count
                variables.append(Variable(name: name, fallback: fallback))
            }
        }
        let survey = Interpolation(variables: known, isSurvey: true)
        root.element.visit { element in
            // The preview reports a faulty expression.
            let outcome = try? survey.apply(to: KeptVariables.restored(element.text ?? ""))
            for name in outcome?.unset ?? [] { note(name, fallback: nil) }
            for variable in outcome?.defaulted ?? [] { note(variable.name, fallback: variable.fallback) }
        }
        var paths: [String?] = []
        for service in Field.children(of: root["services"]) where !service.key.hasPrefix("x-") {
            services.append(service.key)
            for pair in (try? service["environment"]?.pairs()) ?? []
            where pair.value == nil && !pair.key.contains(KeptVariables.start) {
                note(pair.key, fallback: "")
            }
            let sources = Field.children(of: service["volumes"]).compactMap { ($0["source"] ?? $0).element.text }
            if sources.contains(where: { $0 == "~" || $0.hasPrefix("~/") || $0.hasPrefix("~:") }) {
                note("HOME", fallback: nil)
            }
            let named = ["env_file", "label_file"].flatMap { (try? service[$0]?.itemsOrSelf()) ?? [] }
            paths += named.filter { $0["required"]?.element.text != "false" }.map { ($0["path"] ?? $0).element.text }
        }
        for (_, object) in root.payloads {
            note(KeptVariables.restored(object["environment"]?.element.text ?? ""), fallback: nil)
            paths.append(object["file"]?.element.text)
        }
        let project = KeptProject(text: "", hidden: [:])
        let written = root.relativeBinds.filter { !$0.isReadOnly }.map { project.path(of: $0.path) }
        var open: [String] = []
        for bind in root.relativeBinds {
            let path = project.path(of: bind.path)
            // No file can have the place of the project's folder.
            if project.folder.isInside(path) { continue }
            let isData = written.contains { path.isInside($0) }
            if isData { open.append(bind.path) }
            if !isData || WrittenBind.suggestsFile(path: path, target: bind.target) { paths.append(bind.path) }
        }
        files = Self.names(of: paths.compactMap { $0 }, in: project)
        binds = Self.names(of: open, in: project)
    }

    /// Leaves out the paths that are not relative, or may not be.
    private static func names(of paths: [String], in project: KeptProject) -> [String] {
        let relative = paths.filter {
            !$0.isEmpty && !$0.hasPrefix("/") && !$0.hasPrefix("~") && !$0.contains(KeptVariables.start)
        }
        return Set(relative.map { project.name(of: project.path(of: $0)) }).sorted()
    }
}

extension YAMLReader {
    /// Reads a file with its variables masked as ``KeptVariables``.
    static func uninterpolated(_ file: ComposeFile) throws(ComposeError) -> Field {
        var reader = YAMLReader(file: file.name, variables: [:], keepsVariables: true)
        reader.budget.startClock()
        return Field(root: try reader.read(file.bytes))
    }
}

extension ComposeFile {
    /// Gives a service `x-http` as its first key, and leaves all other characters as they are.
    ///
    /// - Returns: the text, and the number of the new key's line.
    public func addingRoute(to key: String, host: String, port: UInt16?) throws(ComposeError)
        -> (text: String, line: Int)
    {
        let root = try YAMLReader.uninterpolated(self)
        guard let service = root["services"]?[key], let text = FileText.decoded(bytes) else {
            throw ComposeError("there is no service \(key)", at: Place(file: name))
        }
        if let known = service["x-http"] {
            throw ComposeError("\(service.path) has x-http already: change it there", at: known.keyPlace)
        }
        do throws(Failure) { _ = try HTTPRoute.all(in: [HTTPRoute.label(nil, ofRoute: 1): host]) } catch {
            throw ComposeError("\"\(host)\" is not a host such as shop.example.com", at: Place(file: name))
        }
        let shown = Element.isSafe(host) ? host : Element.quotedKey(host)
        let entry = "x-http: " + (port.map { "{host: \(shown), port: \($0)}" } ?? shown)
        // Keys that are merged in from an anchor are written before the service.
        let start = (service.keyPlace.line, service.keyPlace.column)
        let lines = text.unicodeScalars.split(separator: "\n", omittingEmptySubsequences: false).map { Array($0) }
        if let place = Field.children(of: service).map(\.keyPlace).first(where: { ($0.line, $0.column) > start }),
            place.line <= lines.count, place.column <= lines[place.line - 1].count
        {
            // The first fits a block of lines, the second a map in braces.
            for separator in ["\n" + String(repeating: " ", count: place.column - 1), ", "] {
                var edited = lines
                edited[place.line - 1].insert(contentsOf: (entry + separator).unicodeScalars, at: place.column - 1)
                let result = String(String.UnicodeScalarView(edited.joined(separator: ["\n"])))
                guard let read = try? YAMLReader.uninterpolated(ComposeFile(name: name, bytes: Array(result.utf8))),
                    read["services"]?[key]?["x-http"] != nil
                else { continue }
                var rest = read.element
                try rest.change(["services", key]) { $0 = $0.without("x-http") }
                if rest.yaml == root.element.yaml { return (result, place.line) }
            }
        }
        throw ComposeError(
            "\(service.path) shares its keys with another service, or has none: write `\(entry)` yourself",
            at: service.keyPlace)
    }
}
