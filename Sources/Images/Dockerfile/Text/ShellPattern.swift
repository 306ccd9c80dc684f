/// A pattern in a variable modifier: `*` matches any text, `?` any character, and `\` escapes the next one.
struct ShellPattern: Hashable {
    private enum Part: Hashable {
        case scalar(Unicode.Scalar)
        case one
        case any
    }

    private var parts: [Part] = []

    init(_ text: String) throws(Expansion.Fault) {
        var rest = Array(text.unicodeScalars)[...]
        while let scalar = rest.popFirst() {
            switch scalar {
            case "*": if parts.last != .any { parts.append(.any) }
            case "?": parts.append(.one)
            case "\\":
                guard let escaped = rest.popFirst(), "*?\\}/".unicodeScalars.contains(escaped) else {
                    throw Expansion.Fault(
                        "invalid pattern (\(text)) in substitution: \\ stands before none of * ? \\ } /")
                }
                parts.append(.scalar(escaped))
            default: parts.append(.scalar(scalar))
            }
        }
    }

    /// The reversed pattern, for matching suffixes against reversed text.
    var reversed: ShellPattern {
        var pattern = self
        pattern.parts.reverse()
        return pattern
    }

    /// The lengths of all matching prefixes, in ascending order.
    func prefixes(
        of text: ArraySlice<Unicode.Scalar>, _ budget: inout DockerfileBudget
    ) throws(Expansion.Fault) -> [Int] {
        // NFA states: the parts that may match next.
        var states = [Bool](repeating: false, count: parts.count + 1)
        states[0] = true
        skipAny(&states)
        var lengths = states[parts.count] ? [0] : []
        for (offset, scalar) in text.enumerated() {
            try budget.spend(steps: parts.count + DockerfileLimits.stepsPerCharacter)
            var following = [Bool](repeating: false, count: parts.count + 1)
            for (index, part) in parts.enumerated() where states[index] {
                switch part {
                case .any: following[index] = true
                case .one: following[index + 1] = true
                case .scalar(let expected): if scalar == expected { following[index + 1] = true }
                }
            }
            guard following.contains(true) else { break }
            skipAny(&following)
            states = following
            if states[parts.count] { lengths.append(offset + 1) }
        }
        return lengths
    }

    /// Advances past each `*`, which may match the empty string.
    private func skipAny(_ states: inout [Bool]) {
        for index in parts.indices where states[index] && parts[index] == .any { states[index + 1] = true }
    }
}
