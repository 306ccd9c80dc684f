/// `extends`.
extension ProjectReader {
    /// Returns the file with each service merged over the services it extends.
    mutating func withExtendedServices(_ file: Source, _ scope: Scope) throws(ComposeError) -> Element {
        var root = file.root
        guard case .map(var services) = Field(root: root)["services"]?.element.content else { return root }
        for index in services.indices {
            let entry = services[index]
            let service = Field(
                path: "services.\(entry.key)", key: entry.key, keyPlace: entry.keyPlace, element: entry.value)
            services[index].value = try extended(
                service, of: file, scope, trail: [Step(file: file.name, service: entry.key)])
        }
        try root.change(["services"]) { $0.content = .map(services) }
        return root
    }

    private struct Step: Hashable {
        var file: String
        var service: String
    }

    /// - Parameter trail: the `extends` chain up to this service.
    private mutating func extended(
        _ service: Field, of file: Source, _ scope: Scope, trail: [Step]
    ) throws(ComposeError) -> Element {
        guard let extends = service.written("extends") else { return service.element.without("extends") }
        var (name, source) = (extends, file)
        if extends.element.isMap {
            guard let field = extends.written("service") else { throw extends.error("has no service") }
            name = field
            for member in try extends.members() where !["service", "file"].contains(member.key) {
                diagnostics.unsupported(member)
            }
            if let field = extends.written("file") { source = try extendedFile(field, from: file.folder, scope) }
        }
        let step = Step(file: source.name, service: try name.nonEmptyText())
        guard !trail.contains(step) else {
            let services = (trail + [step]).map(\.service).joined(separator: " → ")
            throw extends.error("is circular: \(services)")
        }
        guard trail.count < ComposeLimits.extendedLevels else {
            throw extends.error("exceeds the limit of \(ComposeLimits.extendedLevels) services that extend one another")
        }
        guard let base = Field(root: source.root)["services"]?[step.service] else {
            throw name.error("names the service \"\(step.service)\", which \(source.name) does not have")
        }
        let whole = try extended(base, of: source, scope, trail: trail + [step]).settled
        var own = service.element.without("extends")
        own.rule = .merges
        try Self.pass(scope.environment, toService: &own, over: whole)
        var result = Merging.extend(whole, by: own)
        result.rule = service.element.rule
        return result
    }

    /// Loads the file that `extends` names. Its relative paths are resolved against its own directory.
    private mutating func extendedFile(
        _ field: Field, from folder: String, _ scope: Scope
    ) throws(ComposeError) -> Source {
        let path = try path(field, from: folder)
        let key = "\(scope.number) \(path)"
        if let known = extendedFiles[key] { return known }
        let file = try file(at: path, named: field)
        let parent = ProjectFolder.parent(of: path)
        let source = Source(name: file.name, folder: parent, root: try parse(file, from: parent, scope))
        extendedFiles[key] = source
        return source
    }
}
