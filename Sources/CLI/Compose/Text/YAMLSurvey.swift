import CYaml
package import Yams

/// Measures a YAML text from the parser's events, in constant memory per anchor, before Yams builds its tree.
///
/// Yams has no limits: it keeps every node, releases them recursively, and hashes keys with their aliases written out.
struct YAMLSurvey {
    /// A node with its aliases written out.
    private struct Extent {
        var values = 1
        var levels = 0
    }

    private struct Container {
        var anchor: String?
        var isMap: Bool
        var children = 0
        var extent = Extent()
    }

    private var open: [Container] = []
    private var anchors: [String: Extent] = [:]
    private var values = 0
    /// Each node has its own copy of the prefix that a `%TAG` directive gives its tag.
    private var tagBytes = 0

    static let depthFault = "more than \(ComposeLimits.nestingLevels) levels of lists and maps"

    /// - Throws: ``ComposeError`` if the text exceeds a limit. Syntax errors are left to Yams.
    static func check(_ text: String, file: String) throws(ComposeError) {
        var text = text
        if let error = text.withUTF8({ fault(in: $0, file: file) }) { throw error }
    }

    private static func fault(in bytes: UnsafeBufferPointer<UInt8>, file: String) -> ComposeError? {
        guard let start = bytes.baseAddress else { return nil }
        // The parser keeps a pointer to itself.
        let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
        defer { parser.deallocate() }
        guard yaml_parser_initialize(parser) == 1 else { return nil }
        defer { yaml_parser_delete(parser) }
        yaml_parser_set_encoding(parser, YAML_UTF8_ENCODING)
        yaml_parser_set_input_string(parser, start, bytes.count)
        var survey = YAMLSurvey()
        var event = yaml_event_t()
        while yaml_parser_parse(parser, &event) == 1 {
            defer { yaml_event_delete(&event) }
            if event.type == YAML_STREAM_END_EVENT { break }
            guard let fault = survey.add(event) else { continue }
            let mark = event.start_mark
            return ComposeError(fault, at: Place(file: file, line: mark.line + 1, column: mark.column + 1))
        }
        return nil
    }

    /// - Returns: the limit that is exceeded, if any.
    private mutating func add(_ event: yaml_event_t) -> String? {
        func name(_ anchor: UnsafeMutablePointer<UInt8>?) -> String? { anchor.map { String(cString: $0) } }
        func count(tag: UnsafeMutablePointer<UInt8>?) { tagBytes += name(tag)?.utf8.count ?? 0 }
        var levels = 0
        switch event.type {
        case YAML_SEQUENCE_START_EVENT:
            count(tag: event.data.sequence_start.tag)
            open.append(Container(anchor: name(event.data.sequence_start.anchor), isMap: false))
        case YAML_MAPPING_START_EVENT:
            count(tag: event.data.mapping_start.tag)
            open.append(Container(anchor: name(event.data.mapping_start.anchor), isMap: true))
        case YAML_SEQUENCE_END_EVENT, YAML_MAPPING_END_EVENT:
            if let container = open.popLast() { finish(container.extent, anchor: container.anchor) }
        case YAML_SCALAR_EVENT:
            count(tag: event.data.scalar.tag)
            let weight = 1 + event.data.scalar.length / ComposeLimits.pathBytesPerValue
            finish(Extent(values: weight), anchor: name(event.data.scalar.anchor))
        case YAML_ALIAS_EVENT:
            let extent = name(event.data.alias.anchor).flatMap { anchors[$0] } ?? Extent()
            levels = extent.levels
            finish(extent, anchor: nil)
        default: break
        }
        // `<<: [*base]` is two levels here, and one for the reader, which checks the exact limit.
        if open.count + levels > 2 * ComposeLimits.nestingLevels { return Self.depthFault }
        if tagBytes > ComposeLimits.expandedBytes { return ComposeBudget.bytesFault }
        return values > ComposeLimits.expandedValues ? ComposeBudget.valuesFault : nil
    }

    private mutating func finish(_ extent: Extent, anchor: String?) {
        if let anchor { anchors[anchor] = extent }
        guard var parent = open.popLast() else { return }
        let isKey = parent.isMap && parent.children.isMultiple(of: 2)
        values += isKey ? extent.values : 1
        parent.children += 1
        parent.extent.values = min(parent.extent.values + extent.values, ComposeLimits.expandedValues + 1)
        parent.extent.levels = max(parent.extent.levels, extent.levels + 1)
        open.append(parent)
    }
}

extension Parser {
    /// Creates a parser for a text within the limits of ``YAMLSurvey``.
    package convenience init(surveyed text: String, file: String = "") throws {
        try YAMLSurvey.check(text, file: file)
        // The encoding is explicit, because Yams otherwise reads it from an environment variable.
        try self.init(yaml: text, encoding: .utf8)
    }
}
