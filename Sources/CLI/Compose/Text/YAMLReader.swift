import Yams

/// Reads one file's YAML into elements.
struct YAMLReader {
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
        do {
            let parser = try Parser(surveyed: try text(bytes), file: file)
            while let root = try parser.nextRoot() {
                documents += 1
                guard documents <= ComposeLimits.files else {
                    throw ComposeError("more than \(ComposeLimits.files) documents", at: place(root.mark))
                }
                let document = try document(root)
                if !document.isNull { result = result.map { Merging.merge($0, document) } ?? document }
            }
        } catch let error as ComposeError {
            throw error
        } catch let error as YamlError {
            throw explained(error)
        } catch {
            throw ComposeError("not YAML: \(error)", at: Place(file: file))
        }
        return result ?? Element(content: .null, place: Place(file: file, line: 1, column: 1))
    }

    private mutating func document(_ root: Node) throws(ComposeError) -> Element {
        guard case .mapping = root else {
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

    private func place(_ mark: Mark?) -> Place {
        Place(file: file, line: mark?.line ?? 0, column: mark?.column ?? 0)
    }

    private func explained(_ error: YamlError) -> ComposeError {
        switch error {
        case .scanner(let context, let problem, let mark, let yaml),
            .parser(let context, let problem, let mark, let yaml),
            .composer(let context, let problem, let mark, let yaml):
            if problem.hasPrefix("Maximum nesting level") {
                return ComposeError(YAMLSurvey.depthFault, at: place(mark))
            }
            let advice = YAMLAdvice(yaml)
            let start = context?.mark.line ?? mark.line
            if let (fault, line, column) = advice.mistypedLine(of: problem, line: mark.line, start: start) {
                let place = line == mark.line ? place(mark) : Place(file: file, line: line, column: column)
                return ComposeError("not YAML: \(fault)", at: place)
            }
            if let explanation = advice.explanation(of: problem, line: mark.line, column: mark.column, start: start) {
                return ComposeError("not YAML: \(explanation)", at: place(mark))
            }
            let during = context.map { " \($0.text) (line \($0.mark.line))" } ?? ""
            return ComposeError("not YAML: \(problem)\(during)", at: place(mark))
        case .reader(let problem, let offset, _, let yaml):
            let before = yaml.prefix(offset ?? 0).unicodeScalars
            return ComposeError("not YAML: \(problem)", at: place(before: before))
        case .duplicatedKeysInMapping(let keys, let context):
            let advice = keys.first == "<<" ? ": write <<: [*one, *other]" : ""
            return ComposeError(
                "the key \"\(keys.first ?? "")\" appears twice in the same map" + advice, at: place(context.mark))
        default: return ComposeError("not YAML: \(error)", at: Place(file: file))
        }
    }
}

extension YAMLReader {
    /// - Parameter replaces: whether to interpolate variables.
    private mutating func element(
        _ node: Node, path: String, depth: Int, replaces: Bool
    ) throws(ComposeError) -> Element {
        let place = place(node.mark)
        try budget.spend(values: ComposeBudget.weight(ofPath: path), at: place)
        guard depth <= ComposeLimits.nestingLevels else { throw ComposeError(YAMLSurvey.depthFault, at: place) }
        switch node {
        case .scalar(let scalar):
            let content = try content(scalar, path: path, replaces: replaces, at: place)
            return Element(content: content, place: place, rule: Self.rule(scalar.tag))
        case .sequence(let sequence):
            try check(tag: sequence.tag, allowing: "seq", at: place)
            var items: [Element] = []
            for item in sequence {
                let child = try element(item, path: path, depth: depth + 1, replaces: replaces)
                guard child.rule == .merges else {
                    throw ComposeError(
                        "\(path): !reset and !override belong to a key, not to an item of a list", at: child.place)
                }
                items.append(child)
            }
            return Element(content: .list(items), place: place, rule: Self.rule(sequence.tag))
        case .mapping(let mapping):
            try check(tag: mapping.tag, allowing: "map", at: place)
            let entries = try entries(mapping, path: path, depth: depth, replaces: replaces)
            return Element(
                content: .map(entries), place: place, rule: Self.rule(mapping.tag), isAnchored: mapping.anchor != nil)
        case .alias:
            throw ComposeError("not YAML: found an alias that was not resolved", at: place)
        }
    }

    private mutating func content(
        _ scalar: Node.Scalar, path: String, replaces: Bool, at place: Place
    ) throws(ComposeError) -> Element.Content {
        let isText = scalar.tag.description == Self.tagPrefix + "str"
        try check(tag: scalar.tag, allowing: "str", "int", "float", "bool", "null", "timestamp", at: place)
        let isPlain = scalar.style == .plain && !isText
        if isPlain, ["", "~", "null", "Null", "NULL"].contains(scalar.string) { return .null }
        guard replaces else { return .scalar(Element.Scalar(text: scalar.string, isPlain: isPlain)) }
        if keepsVariables, !KeptVariables.isNeededForMerging(path) {
            try budget.spend(scanning: scalar.string, at: place)
            try budget.spend(bytes: scalar.string.utf8.count + (variables[scalar.string]?.utf8.count ?? 0), at: place)
            return .scalar(Element.Scalar(text: try KeptVariables.masked(scalar.string, at: place), isPlain: isPlain))
        }
        if scalar.string.utf8.contains(UInt8(ascii: "$")) { try budget.spend(scanning: scalar.string, at: place) }
        let outcome = try budget.interpolate(scalar.string, variables, subject: path, at: place)
        // A name without a value may take that of a variable.
        if let value = variables[outcome.text] { try budget.spend(bytes: value.utf8.count, at: place) }
        return .scalar(
            Element.Scalar(
                text: outcome.text, isPlain: isPlain, unset: outcome.unset,
                written: outcome.text == scalar.string ? nil : scalar.string))
    }

    /// Returns a map's own entries, followed by those from `<<` that they do not override.
    private mutating func entries(
        _ mapping: Node.Mapping, path: String, depth: Int, replaces: Bool
    ) throws(ComposeError) -> [Element.Entry] {
        var entries: [Element.Entry] = []
        var merged: [Node] = []
        for (key, value) in mapping {
            guard case .scalar(let name) = key else {
                throw ComposeError(
                    "a key must be text, not a list or map; a template in {{ }} needs quotes", at: place(key.mark))
            }
            if name.style == .plain, name.string.first == "\u{a0}" {
                throw ComposeError(YAMLAdvice.otherSpaces, at: place(key.mark))
            }
            if name.string == "<<", name.style == .plain {
                merged.append(value)
                continue
            }
            let inner = path.isEmpty ? name.string : "\(path).\(name.string)"
            // Top-level `x-` sections are read only through aliases, except for two settings.
            let isSetting =
                name.string == "x-http" && ReplacedProxy(rawValue: value.scalar?.string ?? "") != nil
                || name.string == StackReader.shippingKey && value.scalar != nil
            if depth == 0, name.string.hasPrefix("x-"), !isSetting { continue }
            let child = try element(value, path: inner, depth: depth + 1, replaces: replaces)
            let entry = Element.Entry(key: name.string, keyPlace: place(key.mark), value: child)
            try budget.spend(on: entry, variables)
            entries.append(entry)
        }
        var keys = Set(entries.map(\.key))
        var sources: [Node.Mapping] = []
        for node in merged { sources += try mergeSources(node) }
        for source in sources {
            try budget.spend(values: 1, at: place(source.mark))
            for entry in try self.entries(source, path: path, depth: depth + 1, replaces: replaces)
            where keys.insert(entry.key).inserted {
                entries.append(entry)
            }
        }
        return entries
    }

    private func mergeSources(_ node: Node) throws(ComposeError) -> [Node.Mapping] {
        switch node {
        case .mapping(let mapping): return [mapping]
        case .sequence(let sequence):
            var mappings: [Node.Mapping] = []
            for item in sequence {
                guard case .mapping(let mapping) = item else {
                    throw ComposeError("<< must name maps", at: place(item.mark))
                }
                mappings.append(mapping)
            }
            return mappings
        case .scalar, .alias: throw ComposeError("<< must name a map or a list of maps", at: place(node.mark))
        }
    }

    private static let tagPrefix = "tag:yaml.org,2002:"

    /// Do not pass `Node.tag`, which resolves every tag to the type that YAML infers for the value.
    private static func rule(_ tag: Tag) -> Element.Rule {
        switch tag.description {
        case "!reset": .removes
        case "!override": .replaces
        default: .merges
        }
    }

    private func check(tag: Tag, allowing names: String..., at place: Place) throws(ComposeError) {
        let name = tag.description
        guard !["", "!", "!reset", "!override"].contains(name), !names.contains(where: { Self.tagPrefix + $0 == name })
        else { return }
        throw ComposeError("the tag \(name) is not supported here", at: place)
    }
}

extension YAMLReader {
    /// Returns the top-level `name:`, which is needed before the file is read. Returns nil on errors too; the full read
    /// reports them.
    static func name(of file: ComposeFile, variables: [String: String]) -> String? {
        guard file.bytes.count <= ComposeLimits.fileBytes, let text = FileText.decoded(file.bytes),
            case .mapping(let mapping)? = try? Parser(surveyed: text, file: file.name).nextRoot()
        else { return nil }
        for case (.scalar(let key), .scalar(let value)) in mapping where key.string == "name" {
            return try? Interpolation(variables: variables).apply(to: value.string).text
        }
        return nil
    }
}
