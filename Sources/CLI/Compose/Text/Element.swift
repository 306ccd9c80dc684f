/// A value of a compose file: aliases and merge keys resolved, variables replaced.
struct Element: Hashable, Sendable {
    indirect enum Content: Hashable, Sendable {
        case null
        case scalar(Scalar)
        case list([Element])
        /// In the order of the file; keys are unique.
        case map([Entry])
    }

    struct Scalar: Hashable, Sendable {
        var text: String
        /// Whether it is unquoted, so that it may be a number or a boolean.
        var isPlain: Bool
        /// Unset variables that were replaced by an empty string.
        var unset: [String] = []
        /// The text before interpolation, if that changed it. The values of variables may be secrets.
        var written: String?
        /// The same for a value that a merge took from a list of `KEY=VALUE`. It causes no errors.
        var writtenInList: String?
        /// Whether the text begins with a path that the file has as a relative one.
        var wasRelative = false
    }

    struct Entry: Hashable, Sendable {
        var key: String
        var keyPlace: Place
        var value: Element
    }

    /// How a value is merged with that of an earlier file.
    enum Rule: Hashable, Sendable {
        case merges
        /// `!override`
        case replaces
        /// `!reset`
        case removes
    }

    var content: Content
    var place: Place
    var rule = Rule.merges
    /// Whether this is a map with an `&anchor`.
    var isAnchored = false

    /// The kind of value, for messages: `a list`.
    var kind: String {
        switch content {
        case .null: "empty"
        case .scalar: "text"
        case .list: "a list"
        case .map: "a map"
        }
    }

    /// The scalar, or the list joined by spaces, before interpolation; nil if interpolation changed nothing.
    var written: String? {
        switch content {
        case .scalar(let scalar): return scalar.written
        case .list(let items):
            guard items.contains(where: { $0.written != nil }) else { return nil }
            return items.map { $0.written ?? $0.text ?? "" }.joined(separator: " ")
        case .null, .map: return nil
        }
    }

    var isNull: Bool { content == .null }

    /// Whether the file has a relative path here, or a mount that begins with one.
    var isRelativePath: Bool {
        if case .scalar(let scalar) = content { scalar.wasRelative || scalar.text.hasPrefix(".") } else { false }
    }

    var isMap: Bool {
        if case .map = content { true } else { false }
    }

    var text: String? {
        if case .scalar(let scalar) = content { scalar.text } else { nil }
    }

    /// Whether any value inside is this text.
    func has(text wanted: String) -> Bool {
        switch content {
        case .null, .scalar: text == wanted
        case .list(let items): items.contains { $0.has(text: wanted) }
        case .map(let entries): entries.contains { $0.value.has(text: wanted) }
        }
    }

    /// A copy without `!reset` entries and `!override` marks, for use after the last merge.
    var settled: Element {
        var result = self
        result.rule = .merges
        switch content {
        case .null, .scalar: break
        case .list(let items): result.content = .list(items.map(\.settled))
        case .map(let entries):
            result.content = .map(
                entries.compactMap { entry in
                    guard entry.value.rule != .removes else { return nil }
                    return Entry(key: entry.key, keyPlace: entry.keyPlace, value: entry.value.settled)
                })
        }
        return result
    }

    /// A map without one of its keys.
    func without(_ key: String) -> Element {
        guard case .map(let entries) = content else { return self }
        var result = self
        result.content = .map(entries.filter { $0.key != key })
        return result
    }

    /// Changes the values that a path of keys leads to; `*` stands for each key of a map.
    mutating func change(
        _ path: ArraySlice<String>, _ body: (inout Element) throws(ComposeError) -> Void
    ) throws(ComposeError) {
        guard let key = path.first else { return try body(&self) }
        guard case .map(var entries) = content else { return }
        for index in entries.indices where key == "*" || entries[index].key == key {
            try entries[index].value.change(path.dropFirst(), body)
        }
        content = .map(entries)
    }
}

/// A value and the path of keys that leads to it.
struct Field {
    /// `services.web.deploy`.
    var path: String
    var key: String
    var keyPlace: Place
    var element: Element
    /// Nil while no key of the path has a dot.
    private var undottedPath: String?

    var place: Place { element.place }
    /// The path with `_` for the dots within keys, as in `configs.nginx_conf.file`, so that it can be split.
    var shape: String { undottedPath ?? path }

    init(root element: Element) {
        path = ""
        key = ""
        keyPlace = element.place
        self.element = element
    }

    init(path: String, key: String, keyPlace: Place, element: Element) {
        self.path = path
        self.key = key
        self.keyPlace = keyPlace
        self.element = element
    }

    /// Returns an error for this field that also names the unset variables in its value.
    func error(_ message: String) -> ComposeError {
        ComposeError((path.isEmpty ? message : "\(path) \(message)") + unsetNote, at: place)
    }

    /// `: the variable REPLICAS is not set`, or empty if all are set.
    var unsetNote: String {
        guard case .scalar(let scalar) = element.content, let last = scalar.unset.last else { return "" }
        if scalar.unset.count == 1 { return ": the variable \(last) is not set" }
        return ": the variables \(scalar.unset.dropLast().joined(separator: ", ")) and \(last) are not set"
    }

    /// The members of a map; empty for null.
    func members() throws(ComposeError) -> [Field] {
        switch element.content {
        case .null: return []
        case .map(let entries):
            return entries.map(member)
        case .scalar, .list:
            let advice = element.text.flatMap { YAMLAdvice.missingSpace(in: $0) }.map { ": " + $0 } ?? ""
            throw error("must be a map of keys, not \(element.kind)\(advice)")
        }
    }

    /// The items of a list; empty for null.
    func items() throws(ComposeError) -> [Field] {
        switch element.content {
        case .null: return []
        case .list(let items):
            return items.enumerated().map { index, item in
                var field = Field(path: "\(path)[\(index)]", key: key, keyPlace: item.place, element: item)
                field.undottedPath = undottedPath.map { $0 + "[]" }
                return field
            }
        case .scalar, .map:
            let isDashed = element.text.map { $0.first == "-" && $0.count > 1 } ?? false
            throw error("must be a list, not \(element.kind)" + (isDashed ? ": a space is missing after the dash" : ""))
        }
    }

    /// The members of a map, or the items of a list; empty for anything else.
    static func children(of field: Field?) -> [Field] {
        guard let field, field.element.text == nil else { return [] }
        return (try? field.element.isMap ? field.members() : field.items()) ?? []
    }

    /// The members of a map by key, for a caller that looks up many. The subscript searches all keys each time.
    static func index(of field: Field?) -> [String: Field] {
        Dictionary(((try? field?.members()) ?? []).map { ($0.key, $0) }) { first, _ in first }
    }

    /// The items of a list, or a scalar as the only item.
    func itemsOrSelf() throws(ComposeError) -> [Field] {
        if case .scalar = element.content { return [self] }
        return try items()
    }

    /// The member `name` of a map; nil if it is absent or null.
    func written(_ name: String) -> Field? {
        guard let field = self[name], !field.element.isNull else { return nil }
        return field
    }

    subscript(name: String) -> Field? {
        guard case .map(let entries) = element.content, let entry = entries.first(where: { $0.key == name }) else {
            return nil
        }
        return member(entry)
    }

    private func member(_ entry: Element.Entry) -> Field {
        let dot = path.isEmpty ? "" : "."
        var field = Field(path: path + dot + entry.key, key: entry.key, keyPlace: entry.keyPlace, element: entry.value)
        if undottedPath != nil || entry.key.utf8.contains(UInt8(ascii: ".")) {
            field.undottedPath = shape + dot + String(entry.key.map { $0 == "." ? "_" : $0 })
        }
        return field
    }
}
