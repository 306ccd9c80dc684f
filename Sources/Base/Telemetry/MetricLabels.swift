import Primitives

/// The labels of a sample, stored in their serialized form: `state="down",role="manager"`.
public struct MetricLabels: Hashable, Sendable, ExpressibleByDictionaryLiteral {
    private(set) var bytes: [UInt8] = []

    public init() {}

    /// Label names may contain only letters, digits and underscores.
    public init(dictionaryLiteral elements: (String, String)...) {
        for (name, value) in elements { add(name, value) }
    }

    /// Skips an empty value, because an empty label is the same as none.
    public mutating func add(_ name: String, _ value: String) {
        if value.isEmpty { return }
        if !bytes.isEmpty { bytes.append(UInt8(ascii: ",")) }
        bytes += name.utf8
        bytes += "=\"".utf8
        var value = MetricLabels.cut(value)
        value.withUTF8 { text in
            // Nearly always there is nothing to escape.
            if text.contains(where: MetricLabels.isEscaped) { addEscaped(text) } else { bytes.append(contentsOf: text) }
        }
        bytes.append(UInt8(ascii: "\""))
    }

    private static func isEscaped(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: "\\") || byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\n")
    }

    private mutating func addEscaped(_ text: UnsafeBufferPointer<UInt8>) {
        for byte in text {
            if MetricLabels.isEscaped(byte) { bytes.append(UInt8(ascii: "\\")) }
            bytes.append(byte == UInt8(ascii: "\n") ? UInt8(ascii: "n") : byte)
        }
    }

    public func with(_ name: String, _ value: String) -> MetricLabels {
        var labels = self
        labels.add(name, value)
        return labels
    }

    /// A container's own labels as cAdvisor names them: `com.docker.swarm.service.name` becomes
    /// `container_label_com_docker_swarm_service_name`. If two names collide, the first in sort order wins.
    public mutating func add(containerLabels labels: [String: String]) {
        func isOfDocker(_ name: String) -> Bool { name.hasPrefix("com.docker.") }
        let names = labels.keys.sorted { a, b in
            isOfDocker(a) != isOfDocker(b) ? isOfDocker(a) : a < b
        }
        var known: Set<String> = []
        for name in names.prefix(TelemetryLimits.containerLabels) {
            let written = "container_label_" + MetricLabels.name(from: name)
            if known.insert(written).inserted { add(written, labels[name] ?? "") }
        }
    }

    /// Replaces characters that are invalid in a label name with underscores.
    private static func name(from text: String) -> String {
        let letters = text.unicodeScalars.map { letter in
            switch letter {
            case "a"..."z", "A"..."Z", "0"..."9": UInt8(truncatingIfNeeded: letter.value)
            default: UInt8(ascii: "_")
            }
        }
        return String(decoding: letters, as: UTF8.self)
    }

    /// Truncates to the size limit at a Unicode scalar boundary.
    private static func cut(_ value: String) -> Substring {
        guard value.utf8.count > TelemetryLimits.labelBytes else { return value[...] }
        var end = value.startIndex
        var room = TelemetryLimits.labelBytes
        while end < value.endIndex {
            let next = value.unicodeScalars.index(after: end)
            room -= value.utf8.distance(from: end, to: next)
            if room < 0 { break }
            end = next
        }
        return value[..<end]
    }
}
