import CLibyaml

/// The limits of a YAML text.
package struct YAMLBounds: Sendable {
    package enum Excess: Sendable {
        case levels
        case values
        case tagBytes
        case sectionKeys
    }

    let levels: Int
    let values: Int
    /// A long scalar counts as one more value for each so many bytes.
    let bytesPerValue: Int
    let tagBytes: Int
    /// The most keys of the map that has this name at the top of a document.
    package var section: (name: String, keys: Int)?

    package init(levels: Int, values: Int, bytesPerValue: Int, tagBytes: Int) {
        self.levels = levels
        self.values = values
        self.bytesPerValue = bytesPerValue
        self.tagBytes = tagBytes
    }
}

/// Measures a YAML text from the parser's events, in constant memory per anchor.
///
/// The limits bound the tree, which keeps every node, is released recursively, and has its keys hashed.
struct YAMLSurvey {
    /// A node with its aliases written out.
    private struct Extent {
        var values = 1
        var levels = 0
    }

    private struct Container {
        var anchor: String?
        var isMap: Bool
        var isSection: Bool = false
        var children = 0
        var extent = Extent()
    }

    private let bounds: YAMLBounds
    private var open: [Container] = []
    private var anchors: [String: Extent] = [:]
    private var values = 0
    /// Each node has its own copy of the prefix that a `%TAG` directive gives its tag.
    private var tagBytes = 0
    /// Whether the last event was the key of ``YAMLBounds/section``.
    private var isAtSection: Bool = false

    init(_ bounds: YAMLBounds) { self.bounds = bounds }

    /// - Returns: the limit that is exceeded, if any.
    mutating func add(_ event: yaml_event_t) -> YAMLBounds.Excess? {
        func name(_ anchor: UnsafeMutablePointer<UInt8>?) -> String? { anchor.map { String(cString: $0) } }
        func count(tag: UnsafeMutablePointer<UInt8>?) { tagBytes += name(tag)?.utf8.count ?? 0 }
        var levels = 0
        let isSection: Bool = isAtSection
        isAtSection = false
        switch event.type {
        case YAML_SEQUENCE_START_EVENT:
            count(tag: event.data.sequence_start.tag)
            open.append(Container(anchor: name(event.data.sequence_start.anchor), isMap: false))
        case YAML_MAPPING_START_EVENT:
            count(tag: event.data.mapping_start.tag)
            open.append(Container(anchor: name(event.data.mapping_start.anchor), isMap: true, isSection: isSection))
        case YAML_SEQUENCE_END_EVENT, YAML_MAPPING_END_EVENT:
            if let container = open.popLast() { finish(container.extent, anchor: container.anchor) }
        case YAML_SCALAR_EVENT:
            count(tag: event.data.scalar.tag)
            if open.count == 1, open[0].children.isMultiple(of: 2), let section = bounds.section {
                isAtSection = name(event.data.scalar.value) == section.name
            }
            let weight = 1 + event.data.scalar.length / bounds.bytesPerValue
            finish(Extent(values: weight), anchor: name(event.data.scalar.anchor))
        case YAML_ALIAS_EVENT:
            let extent = name(event.data.alias.anchor).flatMap { anchors[$0] } ?? Extent()
            levels = extent.levels
            finish(extent, anchor: nil)
        default: break
        }
        if open.count + levels > bounds.levels { return .levels }
        if tagBytes > bounds.tagBytes { return .tagBytes }
        if let map = open.last, map.isSection, let keys = bounds.section?.keys, map.children > 2 * keys {
            return .sectionKeys
        }
        return values > bounds.values ? .values : nil
    }

    private mutating func finish(_ extent: Extent, anchor: String?) {
        if let anchor { anchors[anchor] = extent }
        guard var parent = open.popLast() else { return }
        let isKey = parent.isMap && parent.children.isMultiple(of: 2)
        values += isKey ? extent.values : 1
        parent.children += 1
        parent.extent.values = min(parent.extent.values + extent.values, bounds.values + 1)
        parent.extent.levels = max(parent.extent.levels, extent.levels + 1)
        open.append(parent)
    }
}
