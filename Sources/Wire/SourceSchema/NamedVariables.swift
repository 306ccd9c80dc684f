/// Lists the variables that a commit's compose files name, among its ``CommitReport/UnsetVariables``. Older versions
/// store these entries as they are, and ignore them.
public enum NamedVariables {
    private static let mark = "names "

    /// The last entry tells that the list is complete, because the managers store a limited number.
    public static func entries(of names: Set<String>, bytes limit: Int) -> [String] {
        var entries: [String] = []
        for word in names.map({ checksum($0) + " " }).sorted() {
            if (entries.last?.utf8.count ?? limit) + word.utf8.count > limit { entries.append(mark) }
            entries[entries.count - 1] += word
        }
        return entries + [mark]
    }

    /// Whether the compose reader itself may obey the variable.
    public static func isOfReader(_ name: String) -> Bool { name.hasPrefix("COMPOSE_") || name.hasPrefix("SWARM_") }

    /// Whether the commit is known not to use a variable.
    public static func lacks(_ name: String, in inputs: [String]) -> Bool {
        inputs.contains(mark) && !isOfReader(name)
            && !inputs.contains { $0.hasPrefix(mark) && $0.contains(" \(checksum(name)) ") }
    }

    /// Too short to reveal a name, which may be the part of a password after a dollar sign.
    private static func checksum(_ name: String) -> String {
        String(name.utf8.reduce(UInt16(0)) { $0 &* 251 &+ UInt16($1) }, radix: 36)
    }
}
