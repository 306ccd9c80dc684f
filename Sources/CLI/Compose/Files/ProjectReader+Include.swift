/// `include`.
extension ProjectReader {
    /// Merges the included files into the file, whose own definitions take precedence.
    mutating func withIncludedFiles(_ root: Element, _ scope: Scope) throws(ComposeError) -> Element {
        guard let include = Field(root: root)["include"] else { return root }
        var result = root.without("include")
        for item in try include.items() {
            let model = try included(item, scope)
            result = Merging.merge(Self.without(what: result, in: model), result)
        }
        return result
    }

    private static let sections: Set<String> = ["services", "networks", "volumes", "secrets", "configs"]

    /// Removes definitions that `known` already has, so that a file included twice counts once.
    private static func without(what known: Element, in model: Element) -> Element {
        guard case .map(let sections) = model.content else { return model }
        var result = model
        result.content = .map(
            sections.filter { Self.sections.contains($0.key) }.map { section in
                guard case .map(let entries) = section.value.content,
                    case .map(let others) = Field(root: known)[section.key]?.element.content
                else { return section }
                let values = Dictionary(others.map { ($0.key, $0.value) }) { first, _ in first }
                var section = section
                section.value.content = .map(entries.filter { values[$0.key] != $0.value })
                return section
            })
        return result
    }

    private mutating func included(_ item: Field, _ scope: Scope) throws(ComposeError) -> Element {
        var paths = [item]
        var own: (folder: Field?, variables: [Field]?) = (nil, nil)
        if item.element.isMap {
            paths = try item["path"]?.itemsOrSelf() ?? []
            for member in try item.members() where !member.element.isNull {
                switch member.key {
                case "path": break
                case "project_directory": own.folder = member
                case "env_file": own.variables = try member.itemsOrSelf()
                default: diagnostics.unsupported(member)
                }
            }
        }
        guard let first = paths.first else { throw item.error("has no path") }
        let start = try path(first, from: scope.folder)
        guard !scope.trail.contains(start) else {
            let files = (scope.trail + [start]).map(folder.shown).joined(separator: " → ")
            throw first.error("is circular: \(files)")
        }
        let parent = try own.folder.map { field throws(ComposeError) in try path(field, from: scope.folder) }
        var inner = Scope(
            number: scopes, folder: parent ?? ProjectFolder.parent(of: start), environment: scope.environment,
            trail: scope.trail + [start])
        scopes += 1
        let variables = try variables(of: own.variables, inner, from: scope.folder)
        inner.environment.merge(variables) { outer, _ in outer }
        var files: [ComposeFile] = []
        for field in paths { files.append(try file(at: try path(field, from: scope.folder), named: field)) }
        var model = try read(files, in: inner)
        let known = inner.environment.filter { variables[$0.key] != nil }
        try model.change(["services", "*", "environment"]) { Self.complete(&$0, from: known) }
        try model.change(["services", "*", "build"]) { Self.addContext(inner.folder, to: &$0) }
        return model
    }

    /// Sets the default build context to the directory of the included project.
    private static func addContext(_ folder: String, to build: inout Element) {
        guard case .map(var entries) = build.content, Field(root: build).written("context") == nil else { return }
        entries.removeAll { $0.key == "context" }
        let context = Element(content: .scalar(Element.Scalar(text: folder, isPlain: false)), place: build.place)
        entries.append(Element.Entry(key: "context", keyPlace: build.place, value: context))
        build.content = .map(entries)
    }

    /// Reads the variables of `env_file`, or else of `.env` in the included project's directory.
    private mutating func variables(
        of names: [Field]?, _ scope: Scope, from folder: String
    ) throws(ComposeError) -> [String: String] {
        var files: [ComposeFile] = []
        if let names {
            for field in names where try field.nonEmptyText() != "/dev/null" {
                files.append(try file(at: try path(field, from: folder), named: field))
            }
        } else if let file = loader.dotEnvironment(in: scope.folder, shown: self.folder, &diagnostics) {
            files = [file]
        }
        return try ComposeLoader.variables(
            of: files, environment: scope.environment, skipsFaults: names == nil, &diagnostics)
    }
}
