package import YAMLTree

/// Reads one file's YAML into elements.
struct YAMLReader {
    static let depthFault: String = "more than \(ComposeLimits.nestingLevels) levels of lists and maps"

    let file: String
    let variables: [String: String]
    var budget = ComposeBudget()
    /// Whether to mask variables as ``KeptVariables`` instead of replacing them.
    var keepsVariables = false

    /// Parses the file. Multiple documents are merged in order, as Compose does.
    ///
    /// - Throws: ``ComposeError`` with line and column if the text is not YAML or exceeds a limit.
    mutating func read(_ bytes: [UInt8]) throws(ComposeError) -> Element {
        guard bytes.count <= ComposeLimits.fileBytes else {
            throw ComposeError(
                "the file has \(bytes.count) bytes, more than \(ComposeLimits.fileBytes)", at: Place(file: file))
        }
        var result: Element?
        var documents = 0
        let text = try text(bytes)
        let parser = YAMLParser(text)
        while true {
            let root: YAMLNode?
            do { root = try parser.nextDocument() } catch { throw explained(error, in: text) }
            guard let root else { break }
            documents += 1
            guard documents <= ComposeLimits.files else {
                throw ComposeError("more than \(ComposeLimits.files) documents", at: place(root.mark))
            }
            let document = try document(root)
            if !document.isNull { result = result.map { Merging.merge($0, document) } ?? document }
        }
        return result ?? Element(content: .null, place: Place(file: file, line: 1, column: 1))
    }

    private mutating func document(_ root: YAMLNode) throws(ComposeError) -> Element {
        guard case .mapping = root.content else {
            let top = try element(root, path: "", depth: 0, replaces: false)
            if top.isNull { return top }
            throw ComposeError("the file must be a map of keys, not \(top.kind)", at: top.place)
        }
        return try element(root, path: "", depth: 0, replaces: true)
    }

    private func text(_ bytes: [UInt8]) throws(ComposeError) -> String {
        if let text = FileText.decoded(bytes) { return text }
        // The first replacement character marks the first invalid byte, unless the file already contained one.
        let repaired = String(decoding: bytes, as: UTF8.self)
        let bad = repaired.unicodeScalars.firstIndex(of: "\u{fffd}") ?? repaired.startIndex
        throw ComposeError("not UTF-8 text", at: place(before: repaired.unicodeScalars[..<bad]))
    }

    private func place(before text: some Collection<Unicode.Scalar>) -> Place {
        var place = Place(file: file, line: 1, column: 1)
        for scalar in text {
            place.column += 1
            if scalar == "\n" {
                place.line += 1
                place.column = 1
            }
        }
        return place
    }

    private func place(_ mark: YAMLNode.Mark) -> Place { Place(file: file, line: mark.line, column: mark.column) }

    private func explained(_ fault: YAMLFault, in text: String) -> ComposeError {
        let mark = fault.mark
        switch fault.kind {
        case .syntax(let problem, let context):
            let advice = YAMLAdvice(text)
            let start = context?.line ?? mark.line
            if let (fault, line, column) = advice.mistypedLine(of: problem, line: mark.line, start: start) {
                let place = line == mark.line ? place(mark) : Place(file: file, line: line, column: column)
                return ComposeError("not YAML: \(fault)", at: place)
            }
            if let explanation = advice.explanation(of: problem, line: mark.line, column: mark.column, start: start) {
                return ComposeError("not YAML: \(explanation)", at: place(mark))
            }
            let during = context.map { " \($0.text) (line \($0.line))" } ?? ""
            return ComposeError("not YAML: \(problem)\(during)", at: place(mark))
        case .character(let problem, let offset):
            let before = String(decoding: text.utf8.prefix(offset), as: UTF8.self).unicodeScalars
            return ComposeError("not YAML: \(problem)", at: place(before: before))
        case .repeatedKey(let key):
            let advice = key == "<<" ? ": write <<: [*one, *other]" : ""
            return ComposeError("the key \"\(key)\" appears twice in the same map" + advice, at: place(mark))
        case .limit(.levels): return ComposeError(Self.depthFault, at: place(mark))
        case .limit(.values): return ComposeError(ComposeBudget.valuesFault, at: place(mark))
        case .limit(.tagBytes): return ComposeError(ComposeBudget.bytesFault, at: place(mark))
        case .limit(.sectionKeys):
            let text =
                "the file has more than the limit of \(ComposeLimits.services) services: split the stack into several"
            return ComposeError(text, at: place(mark))
        }
    }
}

extension YAMLReader {
    /// - Parameter replaces: whether to interpolate variables.
    private mutating func element(
        _ node: YAMLNode, path: String, depth: Int, replaces: Bool
    ) throws(ComposeError) -> Element {
        let place = place(node.mark)
        try budget.spend(values: ComposeBudget.weight(ofPath: path), at: place)
        guard depth <= ComposeLimits.nestingLevels else { throw ComposeError(Self.depthFault, at: place) }
        switch node.content {
        case .scalar(let text, let isPlain):
            try check(tag: node.tag, allowing: "str", "int", "float", "bool", "null", "timestamp", at: place)
            let isPlain = isPlain && node.tag != YAMLNode.tagPrefix + "str"
            let content = try content(text, isPlain: isPlain, path: path, replaces: replaces, at: place)
            return Element(content: content, place: place, rule: Self.rule(node.tag))
        case .sequence(let sequence):
            try check(tag: node.tag, allowing: "seq", at: place)
            var items: [Element] = []
            for item in sequence {
                let child = try element(item, path: path, depth: depth + 1, replaces: replaces)
                guard child.rule == .merges else {
                    throw ComposeError(
                        "\(path): !reset and !override belong to a key, not to an item of a list", at: child.place)
                }
                items.append(child)
            }
            return Element(content: .list(items), place: place, rule: Self.rule(node.tag))
        case .mapping(let mapping):
            try check(tag: node.tag, allowing: "map", at: place)
            let entries = try entries(mapping, path: path, depth: depth, replaces: replaces)
            return Element(
                content: .map(entries), place: place, rule: Self.rule(node.tag), isAnchored: node.anchor != nil)
        }
    }

    private mutating func content(
        _ text: String, isPlain: Bool, path: String, replaces: Bool, at place: Place
    ) throws(ComposeError) -> Element.Content {
        if isPlain, ["", "~", "null", "Null", "NULL"].contains(text) { return .null }
        guard replaces else { return .scalar(Element.Scalar(text: text, isPlain: isPlain)) }
        if keepsVariables, !KeptVariables.isNeededForMerging(path) {
            try budget.spend(scanning: text, at: place)
            try budget.spend(bytes: text.utf8.count + (variables[text]?.utf8.count ?? 0), at: place)
            return .scalar(Element.Scalar(text: try KeptVariables.masked(text, at: place), isPlain: isPlain))
        }
        if text.utf8.contains(UInt8(ascii: "$")) { try budget.spend(scanning: text, at: place) }
        let outcome = try budget.interpolate(text, variables, subject: path, at: place)
        // A name without a value may take that of a variable.
        if let value = variables[outcome.text] { try budget.spend(bytes: value.utf8.count, at: place) }
        return .scalar(
            Element.Scalar(
                text: outcome.text, isPlain: isPlain, unset: outcome.unset,
                written: outcome.text == text ? nil : text))
    }

    /// Returns a map's own entries, followed by those from `<<` that they do not override.
    private mutating func entries(
        _ mapping: [(key: YAMLNode, value: YAMLNode)], path: String, depth: Int, replaces: Bool
    ) throws(ComposeError) -> [Element.Entry] {
        var entries: [Element.Entry] = []
        var merged: [YAMLNode] = []
        for (key, value) in mapping {
            guard case .scalar(let name, let isPlain) = key.content else {
                throw ComposeError(
                    "a key must be text, not a list or map; a template in {{ }} needs quotes", at: place(key.mark))
            }
            if isPlain, name.first == "\u{a0}" {
                throw ComposeError(YAMLAdvice.otherSpaces, at: place(key.mark))
            }
            if name == "<<", isPlain {
                merged.append(value)
                continue
            }
            let inner = path.isEmpty ? name : "\(path).\(name)"
            // Top-level `x-` sections are read only through aliases, except for settings and their misspellings.
            let isSetting =
                name == "x-http" && ReplacedProxy(rawValue: value.text ?? "") != nil
                || [StackReader.shippingKey, StackReader.autoUpdateKey].contains(name) && value.text != nil
                || name == Edition.key
            let isOwn = depth == 0 && name.hasPrefix("x-") && !isSetting
            let isOfService: Bool =
                name == "x-egress" || isOwn && value.text != nil && KnownKeys.isSlip(name, of: StackReader.defaultsKey)
            let isMisplaced = isOfService && value.anchor == nil
            if isOwn, !isMisplaced, value.text == nil || KnownKeys.meanings(of: name, among: KnownKeys.ofFile).isEmpty {
                continue
            }
            let child = try element(value, path: inner, depth: depth + 1, replaces: replaces && !isOwn)
            let entry = Element.Entry(key: name, keyPlace: place(key.mark), value: child)
            try budget.spend(on: entry, variables)
            entries.append(entry)
        }
        var keys = Set(entries.map(\.key))
        var sources: [YAMLNode] = []
        for node in merged { sources += try mergeSources(node) }
        for source in sources {
            guard case .mapping(let pairs) = source.content else { continue }
            try budget.spend(values: 1, at: place(source.mark))
            for entry in try self.entries(pairs, path: path, depth: depth + 1, replaces: replaces)
            where keys.insert(entry.key).inserted {
                entries.append(entry)
            }
        }
        return entries
    }

    /// The maps that the value of `<<` names.
    private func mergeSources(_ node: YAMLNode) throws(ComposeError) -> [YAMLNode] {
        switch node.content {
        case .mapping: return [node]
        case .sequence(let items):
            for item in items {
                guard case .mapping = item.content else {
                    throw ComposeError("<< must name maps", at: place(item.mark))
                }
            }
            return items
        case .scalar: throw ComposeError("<< must name a map or a list of maps", at: place(node.mark))
        }
    }

    private static func rule(_ tag: String) -> Element.Rule {
        switch tag {
        case "!reset": .removes
        case "!override": .replaces
        default: .merges
        }
    }

    private func check(tag name: String, allowing names: String..., at place: Place) throws(ComposeError) {
        guard !["", "!", "!reset", "!override"].contains(name),
            !names.contains(where: { YAMLNode.tagPrefix + $0 == name })
        else { return }
        throw ComposeError("the tag \(name) is not supported here", at: place)
    }
}

extension YAMLReader {
    /// Returns the top-level `name:`, or another key that is needed before the file is read. Returns nil on errors too;
    /// the full read reports them.
    static func name(of file: ComposeFile, variables: [String: String], key wanted: String = "name") -> String? {
        guard file.bytes.count <= ComposeLimits.fileBytes, let text = FileText.decoded(file.bytes),
            case .mapping(let mapping)? = try? YAMLParser(text).nextDocument()?.content
        else { return nil }
        for (key, value) in mapping where key.text == wanted {
            guard let written = value.text else { continue }
            return try? Interpolation(variables: variables).apply(to: written).text
        }
        return nil
    }
}

extension YAMLParser {
    /// A parser with the limits of compose files.
    package convenience init(_ text: String) {
        // `<<: [*base]` is two levels for the parser, and one for the reader, which checks the exact limit.
        var bounds: YAMLBounds = YAMLBounds(
            levels: 2 * ComposeLimits.nestingLevels, values: ComposeLimits.expandedValues,
            bytesPerValue: ComposeLimits.pathBytesPerValue, tagBytes: ComposeLimits.expandedBytes)
        bounds.section = ("services", ComposeLimits.services)
        self.init(text, within: bounds)
    }
}
