/// Variables of `environment` that are written without a value.
extension ProjectReader {
    /// In an override file, a name without a value replaces the earlier value with the caller's. If the caller has
    /// none, the earlier value stays, as in Docker.
    func pass(
        _ variables: [String: String], to root: inout Element, over earlier: Element
    ) throws(ComposeError) {
        guard let earlier = Field(root: earlier)["services"] else { return }
        try root.change(["services"]) { services throws(ComposeError) in
            guard case .map(var entries) = services.content else { return }
            for index in entries.indices {
                guard let base = earlier[entries[index].key]?.element else { continue }
                try Self.pass(variables, toService: &entries[index].value, over: base)
            }
            services.content = .map(entries)
        }
    }

    static func pass(
        _ variables: [String: String], toService service: inout Element, over base: Element
    ) throws(ComposeError) {
        var known: [String: String] = [:]
        switch Field(root: base)["environment"]?.element.content {
        case .map(let entries)?:
            for entry in entries where !entry.value.isNull { known[entry.key] = variables[entry.key] }
        case .list(let items)?:
            for text in items.compactMap(\.text) where text.contains("=") {
                let name = String(text.prefix { $0 != "=" })
                known[name] = variables[name]
            }
        default: return
        }
        try service.change(["environment"]) { complete(&$0, from: known) }
    }

    /// Fills in the names without a value from `variables`, the variables of their own project.
    static func complete(_ environment: inout Element, from variables: [String: String]) {
        switch environment.content {
        case .map(var entries):
            for index in entries.indices where entries[index].value.isNull {
                guard let value = variables[entries[index].key] else { continue }
                entries[index].value.content = .scalar(Element.Scalar(text: value, isPlain: false))
            }
            environment.content = .map(entries)
        case .list(var items):
            for index in items.indices {
                guard let name = items[index].text, let value = variables[name] else { continue }
                items[index].content = .scalar(Element.Scalar(text: "\(name)=\(value)", isPlain: false))
            }
            environment.content = .list(items)
        case .null, .scalar: break
        }
    }
}
