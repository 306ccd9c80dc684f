/// Removes the optional dependencies on services that the profiles leave out, because Compose refuses a file that
/// depends on a service that it lacks.
enum OptionalDependencies {
    static func drop(on inactive: Set<String>, in root: inout Element) throws(ComposeError) {
        try root.change(["services", "*"]) { service throws(ComposeError) in
            let own = Field(root: service)
            let keys = ["depends_on", ServiceDependency.detailsKey]
            let entries = keys.flatMap { Field.children(of: own[$0]) }
            let optional = entries.filter { inactive.contains($0.key) && (try? $0["required"]?.bool()) == false }
            let names = Set(optional.map(\.key))
            for key in keys where !names.isEmpty {
                try service.change([key]) { $0.removeEntries(named: names) }
                if Field.children(of: Field(root: service)[key]).isEmpty { service = service.without(key) }
            }
        }
    }
}

extension Element {
    /// Removes the keys of a map, or the texts of a list.
    fileprivate mutating func removeEntries(named names: Set<String>) {
        switch content {
        case .null, .scalar: break
        case .list(let items): content = .list(items.filter { !names.contains($0.text ?? "") })
        case .map(let entries): content = .map(entries.filter { !names.contains($0.key) })
        }
    }
}
