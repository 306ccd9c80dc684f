/// Merges a later value into an earlier one, as the Compose Specification and `docker stack deploy -c A -c B` do: later
/// scalars win, maps are merged key by key, lists are appended (``MergedLists``), and commands are replaced as a whole.
/// `!override` replaces the earlier value, `!reset` removes it.
enum Merging {
    static func merge(_ base: Element, _ other: Element) -> Element {
        merge(base, other, path: [])
    }

    /// Merges a service over the service it extends.
    static func extend(_ base: Element, by service: Element) -> Element {
        merge(base, service, path: ["services", ""])
    }

    private static func merge(_ base: Element, _ other: Element, path: [String]) -> Element {
        if other.rule != .merges { return other }
        if other.isNull {
            // A label without a value is set to the empty string.
            let parent = Array(path.dropLast())
            return parent.last == "labels" && isPairs(parent) ? other : base
        }
        if base.isNull || base.rule == .removes || isReplaced(path) { return other }
        if isPairs(path) || isNamedNetworks(path) {
            return mergeMaps(asMap(base, ["="]), asMap(other, ["="]), path: path)
        }
        if [["extra_hosts"], ["build", "extra_hosts"]].contains(setting(path)) { return mergeHosts(base, other) }
        if setting(path) == ["depends_on"] {
            return mergeMaps(asConditions(base), asConditions(other), path: path)
        }
        if setting(path) == ["build"] {
            return mergeMaps(asLongSyntax(base, key: "context"), asLongSyntax(other, key: "context"), path: path)
        }
        if setting(path) == ["x-canary"], base.isMap && other.text != nil || base.text != nil && other.isMap {
            // A share replaces only the share, so that a manual promotion stays manual.
            return mergeMaps(asLongSyntax(base, key: "share"), asLongSyntax(other, key: "share"), path: path)
        }
        if setting(path) == ["x-http"] {
            // Hosts replace only the hosts of a route, so that it keeps its login.
            guard base.isMap || other.isMap, [base, other].allSatisfy({ $0.isMap || $0.isHosts }) else { return other }
            return mergeMaps(asRoute(base), asRoute(other), path: path)
        }
        switch (base.content, other.content) {
        case (.map, .map):
            if path.last == "logging", path.count == 3, driver(base) != nil, driver(other) != nil,
                driver(base) != driver(other)
            {
                return other
            }
            return mergeMaps(base, other, path: path)
        case (.list(let first), .list(let second)):
            return Element(content: .list(MergedLists.merge(first, second, at: path)), place: other.place)
        case (.scalar, .list(let second)) where takesSingleValue(path):
            return Element(content: .list(MergedLists.merge([base], second, at: path)), place: other.place)
        case (.list(let first), .scalar) where takesSingleValue(path):
            return Element(content: .list(MergedLists.merge(first, [other], at: path)), place: other.place)
        case (.scalar, .scalar) where takesSingleValue(path):
            return Element(content: .list(MergedLists.merge([base], [other], at: path)), place: other.place)
        default: return other
        }
    }

    private static func mergeMaps(_ base: Element, _ other: Element, path: [String]) -> Element {
        guard case .map(var entries) = base.content, case .map(let additions) = other.content else { return other }
        var positions: [String: Int] = [:]
        for (index, entry) in entries.enumerated() { positions[entry.key] = index }
        for entry in additions {
            if let index = positions[entry.key] {
                entries[index].value = merge(entries[index].value, entry.value, path: path + [entry.key])
                entries[index].keyPlace = entry.keyPlace
            } else {
                entries.append(entry)
            }
        }
        return Element(content: .map(entries), place: other.place)
    }

    static func setting(_ path: [String]) -> [String]? {
        path.count >= 3 && path[0] == "services" ? Array(path[2...]) : nil
    }

    private static func isReplaced(_ path: [String]) -> Bool {
        if path.first == "volumes", path.dropFirst(2) == ["x-backup", "keep"] { return true }
        guard let setting = setting(path) else { return false }
        return [
            ["x-egress"], ["command"], ["entrypoint"], ["healthcheck", "test"], ["x-readiness", "exec"],
            ["x-pre-deploy", "command"],
            ["x-pre-deploy", "entrypoint"], ["x-http", "host"], ["x-http", "redirect_from"],
        ].contains(setting)
    }

    /// Whether the setting can be written as a map or as a list of `KEY=VALUE`.
    private static func isPairs(_ path: [String]) -> Bool {
        if path.count == 3, path[2] == "labels", path[0] != "services" { return true }
        guard let setting = setting(path) else { return false }
        return [
            ["environment"], ["labels"], ["annotations"], ["deploy", "labels"], ["sysctls"],
            ["x-pre-deploy", "environment"], ["build", "args"], ["build", "labels"], ["build", "additional_contexts"],
        ].contains(setting)
    }

    private static func isNamedNetworks(_ path: [String]) -> Bool { setting(path) == ["networks"] }

    private static func takesSingleValue(_ path: [String]) -> Bool {
        guard let setting = setting(path) else { return false }
        return [["dns"], ["dns_opt"], ["dns_search"], ["env_file"], ["label_file"], ["tmpfs"]].contains(setting)
    }

    /// A host may have several addresses. Those in the later file replace all its earlier ones.
    private static func mergeHosts(_ base: Element, _ other: Element) -> Element {
        guard case .list(let first) = asLines(base).content, case .list(let second) = asLines(other).content else {
            return other
        }
        func host(_ line: Element) -> Substring { (line.text ?? "").prefix { $0 != ":" && $0 != "=" } }
        let known = Set(second.map(host))
        return Element(content: .list(first.filter { !known.contains(host($0)) } + second), place: other.place)
    }

    /// A map as a list of `NAME:ADDRESS`.
    private static func asLines(_ element: Element) -> Element {
        guard case .map(let entries) = element.content else { return element }
        let lines = entries.map { entry in
            guard case .scalar(var scalar) = entry.value.content else { return entry.value }
            scalar.text = "\(entry.key):\(scalar.text)"
            return Element(content: .scalar(scalar), place: entry.keyPlace)
        }
        return Element(content: .list(lines), place: element.place)
    }

    /// Converts `x-http: shop.example.com` to the long syntax.
    private static func asRoute(_ element: Element) -> Element {
        if element.isMap { return element }
        let host = Element.Entry(key: "host", keyPlace: element.place, value: element)
        return Element(content: .map([host]), place: element.place)
    }

    /// Converts a short form such as `build: ./web` to the long syntax, in which it is the value of `key`.
    private static func asLongSyntax(_ element: Element, key: String) -> Element {
        guard case .scalar = element.content else { return element }
        let entry = Element.Entry(key: key, keyPlace: element.place, value: element)
        return Element(content: .map([entry]), place: element.place)
    }

    /// Converts a list of services to the long syntax, with the condition `service_started`.
    private static func asConditions(_ element: Element) -> Element {
        guard case .list = element.content, case .map(let entries) = asMap(element, []).content else { return element }
        let conditions = entries.map { entry in
            let condition = Element(
                content: .scalar(Element.Scalar(text: "service_started", isPlain: true)), place: entry.keyPlace)
            let setting = Element.Entry(key: "condition", keyPlace: entry.keyPlace, value: condition)
            return Element.Entry(
                key: entry.key, keyPlace: entry.keyPlace,
                value: Element(content: .map([setting]), place: entry.keyPlace))
        }
        return Element(content: .map(conditions), place: element.place)
    }

    private static func driver(_ logging: Element) -> Element.Content? {
        Field(root: logging)["driver"]?.element.content
    }

    /// Converts a list of `KEY=VALUE` or of names to a map. Anything else is left for the reader to reject.
    private static func asMap(_ element: Element, _ separators: [Character]) -> Element {
        guard case .list(let items) = element.content else { return element }
        var entries: [Element.Entry] = []
        var positions: [String: Int] = [:]
        for item in items {
            guard case .scalar(let scalar) = item.content else { return element }
            var entry = Element.Entry(
                key: scalar.text, keyPlace: item.place, value: Element(content: .null, place: item.place))
            if let index = scalar.text.firstIndex(where: { separators.contains($0) }) {
                entry.key = String(scalar.text[..<index])
                let value = String(scalar.text[scalar.text.index(after: index)...])
                let written = scalar.written.map { String($0.trimmingPrefix(scalar.text[...index])) }
                entry.value.content = .scalar(
                    Element.Scalar(text: value, isPlain: false, unset: scalar.unset, writtenInList: written))
            }
            if let index = positions[entry.key] {
                entries[index] = entry
            } else {
                positions[entry.key] = entries.count
                entries.append(entry)
            }
        }
        return Element(content: .map(entries), place: element.place)
    }
}
