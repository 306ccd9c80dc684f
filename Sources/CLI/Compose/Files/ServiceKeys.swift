/// Renames the services whose keys only Compose allows, such as `laravel.test`. The former key stays a host name.
package enum ServiceKeys {
    /// The key that a plan has for the written one.
    package static func name(for key: String) -> String {
        var name = key.replacing(".", with: "-").drop { "-_".contains($0) }
        while let last = name.last, "-_".contains(last) { name.removeLast() }
        return String(name)
    }

    static func adapt(in root: inout Element, _ diagnostics: inout Diagnostics) throws(ComposeError) {
        let services = try Field(root: root)["services"]?.members() ?? []
        var taken = Set(services.map(\.key))
        var names: [String: String] = [:]
        for service in services where !Names.isLabel(service.key) {
            let name = Self.name(for: service.key)
            // The service's reader refuses the other keys.
            guard Names.isLabel(name), taken.insert(name).inserted else { continue }
            names[service.key] = name
            diagnostics.warn(
                "the service \(service.key) is named \(name) here; its networks know it by both names",
                at: service.keyPlace, cause: .hint)
        }
        if names.isEmpty { return }
        try root.change(["services"]) { $0.rename(names) }
        for key in ["depends_on", ServiceDependency.detailsKey, "links"] {
            try root.change(["services", "*", key]) { $0.rename(names) }
        }
        for path in [["network_mode"], ["build", "additional_contexts", "*"]] {
            try root.change(ArraySlice(["services", "*"] + path)) { $0.rename(names, after: "service:") }
        }
        for service in services where service.written("network_mode") == nil {
            guard let name = names[service.key] else { continue }
            var link = Element.value("\(name):\(service.key)")
            link.place = service.keyPlace
            try root.change(["services", name]) { own throws(ComposeError) in
                let links = try Field(root: own)["links"]?.items().map(\.element) ?? []
                own = own.without("links").appending("links", .list(links + [link]))
            }
        }
    }
}

extension Element {
    /// Changes a map's keys, or in each text the name between the prefix and the next colon.
    fileprivate mutating func rename(_ names: [String: String], after prefix: String = "") {
        switch content {
        case .null: break
        case .scalar(var scalar):
            let old = scalar.text.dropFirst(prefix.count).prefix { $0 != ":" }
            guard scalar.text.hasPrefix(prefix), let name = names[String(old)] else { return }
            scalar.text.replaceSubrange(old.startIndex..<old.endIndex, with: name)
            content = .scalar(scalar)
        case .list(var items):
            for index in items.indices { items[index].rename(names, after: prefix) }
            content = .list(items)
        case .map(let entries):
            content = .map(entries.map { Entry(key: names[$0.key] ?? $0.key, keyPlace: $0.keyPlace, value: $0.value) })
        }
    }
}
