/// The relation of one service to its stack's stored variables, as the words of its procedure's `variableNames`. Each
/// deployment writes them anew, and the managers add to them when a variable is set.
public struct ServiceVariables: Hashable, Sendable {
    /// Begins a name of ``lines``. Alone, it says that the lines are listed.
    private static let lineMark: String = "="
    private static let setMark: String = "+"
    /// Says that ``named`` is not known.
    private static let unknownMark: String = "*"

    /// The variables that the stack's files name; nil if they are not known.
    public var named: Set<String>?
    /// The lines of `.env` that the service gets through `env_file`. Nil after a deployment by 0.9.0, which passed them
    /// on whatever was stored.
    public var lines: Set<String>?
    /// The variables of the service's environment that have been stored since its deployment.
    public var setSinceDeployment: Set<String> = []

    public init(named: Set<String>?, lines: Set<String>) {
        self.named = named
        self.lines = lines
    }

    public init(text: String?) {
        guard let text else { return }
        let words: Set<String> = Set(text.split(separator: " ").map { String($0) })
        func names(after mark: String) -> Set<String> {
            Set(words.filter { $0.hasPrefix(mark) && $0 != mark }.map { String($0.dropFirst()) })
        }
        if !words.contains(Self.unknownMark) {
            named = words.filter { !$0.hasPrefix(Self.lineMark) && !$0.hasPrefix(Self.setMark) }
        }
        if words.contains(Self.lineMark) { lines = names(after: Self.lineMark) }
        setSinceDeployment = names(after: Self.setMark)
    }

    public var text: String {
        var words: [String] = named?.sorted() ?? [Self.unknownMark]
        if let lines {
            words.append(Self.lineMark)
            words += lines.sorted().map { Self.lineMark + $0 }
        }
        words += setSinceDeployment.sorted().map { Self.setMark + $0 }
        return words.map { $0 + " " }.joined()
    }
}
