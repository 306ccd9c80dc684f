import CLibyaml

/// The reason why a text is not accepted as YAML.
package struct YAMLFault: Error {
    package enum Kind {
        /// `context` is libyaml's name for the construct that it was parsing, with the line where that begins.
        case syntax(problem: String, context: (text: String, line: Int)?)
        /// A character that YAML forbids, at this offset in bytes.
        case character(problem: String, offset: Int)
        case repeatedKey(String)
        case limit(YAMLBounds.Excess)
    }

    package var kind: Kind
    package var mark: YAMLNode.Mark
}

/// Builds documents from libyaml's events, within ``YAMLBounds``.
package final class YAMLParser {
    private struct Container {
        /// The node with empty content.
        var node: YAMLNode
        var children: [YAMLNode] = []
    }

    // libyaml keeps pointers to both.
    private let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
    private let input: UnsafeMutablePointer<UInt8>
    private let colons: LeadingColons
    private var survey: YAMLSurvey
    private var open: [Container] = []
    private var anchors: [String: YAMLNode] = [:]
    /// The end of the last event that has text.
    private var lastEnd = YAMLNode.Mark(line: 1, column: 1)

    package init(_ text: String, within bounds: YAMLBounds) {
        survey = YAMLSurvey(bounds)
        let colons = LeadingColons(text)
        self.colons = colons
        let bytes = colons.bytes
        input = .allocate(capacity: bytes.count + 1)
        input.initialize(from: bytes, count: bytes.count)
        guard yaml_parser_initialize(parser) == 1 else { fatalError("out of memory for a YAML parser") }
        yaml_parser_set_encoding(parser, YAML_UTF8_ENCODING)
        yaml_parser_set_input_string(parser, input, bytes.count)
    }

    deinit {
        yaml_parser_delete(parser)
        parser.deallocate()
        input.deallocate()
    }

    /// Returns the root of the next document, or nil after the last one.
    package func nextDocument() throws(YAMLFault) -> YAMLNode? {
        var root: YAMLNode?
        var event = yaml_event_t()
        while true {
            guard yaml_parser_parse(parser, &event) == 1 else { throw fault() }
            defer { yaml_event_delete(&event) }
            if [YAML_DOCUMENT_END_EVENT, YAML_STREAM_END_EVENT, YAML_NO_EVENT].contains(event.type) { return root }
            if let limit = survey.add(event) { throw YAMLFault(kind: .limit(limit), mark: Self.mark(event.start_mark)) }
            guard let node = try node(completedBy: event) else { continue }
            if open.isEmpty { root = node } else { open[open.count - 1].children.append(node) }
        }
    }

    private func node(completedBy event: yaml_event_t) throws(YAMLFault) -> YAMLNode? {
        func name(_ text: UnsafeMutablePointer<UInt8>?) -> String? { text.map { String(cString: $0) } }
        let mark = Self.mark(event.start_mark)
        let hasText = Self.mark(event.end_mark) != mark
        if hasText || event.type == YAML_SCALAR_EVENT { lastEnd = Self.mark(event.end_mark) }
        func begin(anchor: UnsafeMutablePointer<UInt8>?, tag: UnsafeMutablePointer<UInt8>?) {
            let node = YAMLNode(content: .sequence([]), anchor: name(anchor), tag: name(tag) ?? "", mark: mark)
            open.append(Container(node: node))
        }
        var node: YAMLNode
        switch event.type {
        case YAML_SEQUENCE_START_EVENT:
            begin(anchor: event.data.sequence_start.anchor, tag: event.data.sequence_start.tag)
            return nil
        case YAML_MAPPING_START_EVENT:
            begin(anchor: event.data.mapping_start.anchor, tag: event.data.mapping_start.tag)
            return nil
        case YAML_SEQUENCE_END_EVENT, YAML_MAPPING_END_EVENT:
            let container = open.removeLast()
            node = container.node
            node.isFlow = hasText
            node.content =
                event.type == YAML_SEQUENCE_END_EVENT
                ? .sequence(container.children) : try Self.mapping(of: container.children)
        case YAML_SCALAR_EVENT:
            let scalar = event.data.scalar
            let text = String(decoding: UnsafeBufferPointer(start: scalar.value, count: scalar.length), as: UTF8.self)
            node = YAMLNode(
                content: .scalar(colons.restored(text), isPlain: scalar.style == YAML_PLAIN_SCALAR_STYLE),
                anchor: name(scalar.anchor),
                tag: scalar.quoted_implicit == 1 ? YAMLNode.tagPrefix + "str" : name(scalar.tag) ?? "", mark: mark)
        case YAML_ALIAS_EVENT:
            if let anchored = name(event.data.alias.anchor).flatMap({ anchors[$0] }) { return anchored }
            throw YAMLFault(kind: .syntax(problem: "found undefined alias", context: nil), mark: mark)
        default: return nil
        }
        node.end = lastEnd
        if let anchor = node.anchor { anchors[anchor] = node }
        return node
    }

    /// - Parameter children: keys and values in turns.
    private static func mapping(of children: [YAMLNode]) throws(YAMLFault) -> YAMLNode.Content {
        let pairs = stride(from: 0, to: children.count, by: 2).map { (key: children[$0], value: children[$0 + 1]) }
        var seen: [[String]: YAMLNode.Mark] = [:]
        for (key, _) in pairs {
            guard let identity = key.keyIdentity, let first = seen.updateValue(key.mark, forKey: identity) else {
                continue
            }
            throw YAMLFault(kind: .repeatedKey(key.text ?? ""), mark: first)
        }
        return .mapping(pairs)
    }

    private func fault() -> YAMLFault {
        let state = parser.pointee
        let problem = state.problem.map { String(cString: $0) } ?? "out of memory"
        let context = state.context.map { (text: String(cString: $0), line: state.context_mark.line + 1) }
        return YAMLFault(
            kind: state.error == YAML_READER_ERROR
                ? .character(problem: problem, offset: colons.original(offset: state.problem_offset))
                : .syntax(problem: problem, context: context), mark: Self.mark(state.problem_mark))
    }

    private static func mark(_ mark: yaml_mark_t) -> YAMLNode.Mark {
        YAMLNode.Mark(line: mark.line + 1, column: mark.column + 1)
    }
}
