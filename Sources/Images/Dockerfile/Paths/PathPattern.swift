/// A glob pattern for paths: `*` and `?` match within a name, `**` also across directories, and `[a-z]` one character
/// of a set.
public struct PathPattern: Hashable, Sendable {
    private enum Part: Hashable {
        case scalar(Unicode.Scalar)
        /// `?`: any character except a slash.
        case one
        case several([ClosedRange<Unicode.Scalar>], isNegated: Bool)
        /// `*`: zero or more characters other than a slash.
        case name
        /// Zero or more characters, including slashes.
        case all
        /// `**/`: zero or more directories.
        case folders
        /// The state inside a match of ``folders``, up to its last slash.
        case inFolders
    }

    private var parts: [Part] = []
    /// The literal prefix before the first wildcard.
    let head: [Unicode.Scalar]

    /// - Parameter crossesFolders: whether `**` matches across directories, or acts like `*`.
    /// - Returns: nil for an unclosed bracket, a range in descending order, or a trailing `\`.
    public init?(_ text: String, crossesFolders: Bool = true) {
        let scalars = Array(text.unicodeScalars)
        var rest = scalars[...]
        if crossesFolders, PathPattern.isEnding(rest) {
            parts = [.all]
            rest = rest.dropFirst(2)
        }
        while let scalar = rest.popFirst() {
            switch scalar {
            case "*":
                guard rest.first == "*" else {
                    parts.append(.name)
                    continue
                }
                while rest.first == "*" { rest.removeFirst() }
                if !crossesFolders {
                    parts.append(.name)
                } else if rest.isEmpty {
                    parts.append(.all)
                } else {
                    if rest.first == "/" { rest.removeFirst() }
                    parts += [.folders, .inFolders]
                }
            case "?": parts.append(.one)
            case "[":
                guard let part = PathPattern.several(&rest) else { return nil }
                parts.append(part)
            case "\\":
                guard let escaped = rest.popFirst() else { return nil }
                parts.append(.scalar(escaped))
            default: parts.append(.scalar(scalar))
            }
        }
        head = parts.prefix { if case .scalar = $0 { true } else { false } }.compactMap {
            if case .scalar(let scalar) = $0 { scalar } else { nil }
        }
    }

    /// Whether the pattern has the form `**.pem`, without other wildcards. As in Docker, it then matches any path with
    /// that suffix, even one that starts inside a name.
    private static func isEnding(_ text: ArraySlice<Unicode.Scalar>) -> Bool {
        let end = text.dropFirst(2)
        return text.hasPrefix("**") && !end.isEmpty && end.first != "/"
            && !end.contains { "*?[]\\".unicodeScalars.contains($0) }
    }

    private static func several(_ rest: inout ArraySlice<Unicode.Scalar>) -> Part? {
        let isNegated = rest.first == "^"
        if isNegated { rest.removeFirst() }
        var ranges: [ClosedRange<Unicode.Scalar>] = []
        while rest.first != "]" || ranges.isEmpty {
            guard let low = scalar(&rest) else { return nil }
            var high = low
            if rest.first == "-" {
                rest.removeFirst()
                guard let end = scalar(&rest) else { return nil }
                high = end
            }
            guard low <= high else { return nil }
            ranges.append(low...high)
        }
        rest.removeFirst()
        return .several(ranges, isNegated: isNegated)
    }

    private static func scalar(_ rest: inout ArraySlice<Unicode.Scalar>) -> Unicode.Scalar? {
        let scalar = rest.popFirst()
        return scalar == "\\" ? rest.popFirst() : scalar
    }

    /// Whether the pattern has no wildcards.
    public var isPlain: Bool { head.count == parts.count }

    /// The literal path of a pattern without wildcards.
    public var plainText: String { String(head) }

    public func matches(_ path: String) -> Bool { match(path).isWhole }

    /// Whether the pattern matches the path or one of its parent directories.
    public func matchesOrIsAbove(_ path: String) -> Bool {
        let match = match(path)
        return match.isWhole || match.isAbove
    }

    /// - Returns: whether the pattern matches the whole path, and whether it matches a parent directory.
    func match(_ path: String) -> (isWhole: Bool, isAbove: Bool) {
        var states = [Bool](repeating: false, count: parts.count + 1)
        states[0] = true
        skip(&states)
        var isAbove = false
        for scalar in path.unicodeScalars {
            if scalar == "/", states[parts.count] { isAbove = true }
            var following = [Bool](repeating: false, count: parts.count + 1)
            for (index, part) in parts.enumerated() where states[index] { step(scalar, part, index, &following) }
            guard following.contains(true) else { return (false, isAbove) }
            skip(&following)
            states = following
        }
        return (states[parts.count], isAbove)
    }

    private func step(_ scalar: Unicode.Scalar, _ part: Part, _ index: Int, _ following: inout [Bool]) {
        switch part {
        case .scalar(let expected): if scalar == expected { following[index + 1] = true }
        case .one: if scalar != "/" { following[index + 1] = true }
        case .several(let ranges, let isNegated):
            if scalar != "/", ranges.contains(where: { $0.contains(scalar) }) != isNegated {
                following[index + 1] = true
            }
        case .name: if scalar != "/" { following[index] = true }
        case .all: following[index] = true
        case .folders: break
        case .inFolders:
            following[index] = true
            if scalar == "/" { following[index + 1] = true }
        }
    }

    /// Advances past the parts that can match the empty string.
    private func skip(_ states: inout [Bool]) {
        for (index, part) in parts.enumerated() where states[index] {
            switch part {
            case .name, .all: states[index + 1] = true
            case .folders:
                states[index + 1] = true
                states[index + 2] = true
            case .scalar, .one, .several, .inFolders: break
            }
        }
    }
}
