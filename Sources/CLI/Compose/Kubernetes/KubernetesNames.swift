import Primitives

/// Assigns unique names that Kubernetes accepts to the objects of one kind.
struct KubernetesNames {
    /// The limit of a CronJob's name, which is the lowest of all kinds.
    static let nameCharacters = 52
    static let labelCharacters = 63
    static let domainCharacters = 253

    private var names: [String: String] = [:]
    private var taken: Set<String> = []

    func has(_ original: String) -> Bool { names[original] != nil }

    /// Returns the same name for the same original.
    mutating func name(for original: String) -> String {
        if let name = names[original] { return name }
        let name = unused(like: original)
        names[original] = name
        return name
    }

    mutating func unused(like original: String) -> String {
        let words = original.lowercased().utf8.split { !$0.isLetterOrDigit }
        var base = words.map { String(decoding: $0, as: UTF8.self) }.joined(separator: "-")
        if base.first?.isLetter != true { base = "x-" + base }
        var number = 1
        while true {
            let suffix = number == 1 ? "" : "-\(number)"
            var stem = base.prefix(Self.nameCharacters - suffix.count)
            if stem.last == "-" { stem.removeLast() }
            if taken.insert(stem + suffix).inserted { return stem + suffix }
            number += 1
        }
    }

    /// Takes exactly this name, if it is valid and free.
    mutating func claim(_ name: String) -> Bool {
        guard Self.isHost(name), name.first?.isLetter == true, name.count <= Self.nameCharacters,
            taken.insert(name).inserted
        else { return false }
        names[name] = name
        return true
    }

    static func isHost(_ text: String) -> Bool {
        isLabelValue(text) && text.allSatisfy { $0.isLowercase || $0.isNumber || $0 == "-" }
    }

    static func isDomain(_ text: String) -> Bool {
        text.count <= domainCharacters
            && text.split(separator: ".", omittingEmptySubsequences: false).allSatisfy { isHost(String($0)) }
    }

    static func isLabelValue(_ text: String) -> Bool { Names.isObjectName(text) && text.count <= labelCharacters }

    /// Whether it can be the key of a label or an annotation.
    static func isKey(_ text: String) -> Bool {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
        return parts.count <= 2 && isLabelValue(parts[parts.count - 1]) && parts.dropLast().allSatisfy(isDomain)
    }
}
