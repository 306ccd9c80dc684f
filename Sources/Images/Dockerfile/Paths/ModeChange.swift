/// The value of `--chmod`: `755`, or the symbolic form of chmod(1), `u=rwX,go-w`.
public struct ModeChange: Hashable, Sendable {
    private struct Clause: Hashable {
        /// A subset of `u`, `g` and `o`.
        var who: Set<Character>
        var operation: Character
        /// A subset of `r`, `w`, `x`, `X`, `s` and `t`, or one of `u`, `g` and `o`.
        var permissions: Set<Character>
    }

    /// The original text.
    public let text: String
    private var mode: UInt32?
    private var clauses: [Clause] = []

    /// Nil if the text is not a valid mode.
    public init?(_ text: String) {
        self.text = text
        if let mode = UInt32(text, radix: 8), !text.hasPrefix("+"), !text.hasPrefix("-") {
            guard mode <= 0o7777 else { return nil }
            self.mode = mode
            return
        }
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            var rest = part
            let names = rest.prefix { "ugoa".contains($0) }
            rest = rest.dropFirst(names.count)
            let who = names.isEmpty || names.contains("a") ? Set("ugo") : Set(names)
            guard !rest.isEmpty else { return nil }
            while let operation = rest.popFirst() {
                guard "+-=".contains(operation) else { return nil }
                let permissions = rest.prefix { !"+-=".contains($0) }
                rest = rest.dropFirst(permissions.count)
                let isCopy = permissions.count == 1 && permissions.allSatisfy { "ugo".contains($0) }
                guard isCopy || permissions.allSatisfy({ "rwxXst".contains($0) }) else { return nil }
                clauses.append(Clause(who: who, operation: operation, permissions: Set(permissions)))
            }
        }
    }

    /// - Parameter mode: permission bits only.
    public func applied(to mode: UInt32, isFolder: Bool) -> UInt32 {
        if let fixed = self.mode { return fixed }
        return clauses.reduce(mode) { ModeChange.applied($1, to: $0, isFolder: isFolder) }
    }

    private static func applied(_ clause: Clause, to mode: UInt32, isFolder: Bool) -> UInt32 {
        var changed = mode
        for (name, shift, special) in [("u", 6, 0o4000), ("g", 3, 0o2000), ("o", 0, 0)] as [(Character, UInt32, UInt32)]
        where clause.who.contains(name) {
            var bits: UInt32 = 0
            for permission in clause.permissions {
                switch permission {
                case "r": bits |= 4
                case "w": bits |= 2
                case "x": bits |= 1
                case "X": if isFolder || mode & 0o111 != 0 { bits |= 1 }
                case "u": bits |= mode >> 6 & 7
                case "g": bits |= mode >> 3 & 7
                case "o": bits |= mode & 7
                default: break
                }
            }
            let wanted = bits << shift | (clause.permissions.contains("s") ? special : 0)
            switch clause.operation {
            case "+": changed |= wanted
            case "-": changed &= ~wanted
            default: changed = changed & ~(7 << shift | special) | wanted
            }
        }
        guard clause.permissions.contains("t") else { return changed }
        return clause.operation == "-" ? changed & ~0o1000 : changed | 0o1000
    }
}
