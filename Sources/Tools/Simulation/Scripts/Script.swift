/// The steps that replace a run's random faults and operators, one on each line. Tests/simulation.md lists them.
public struct Script: Sendable {
    let steps: [ScriptStep]

    public init(_ text: String) {
        let lines: [Substring] = text.split(separator: "\n", omittingEmptySubsequences: false)
        steps = lines.enumerated().compactMap { ScriptStep($0.element, line: $0.offset + 1) }
    }
}

/// A verb, its arguments, and settings of the form `key=value`.
struct ScriptStep: Sendable {
    let line: Int
    let verb: String
    private(set) var arguments: [String] = []
    private(set) var settings: [(key: String, value: String)] = []

    /// Nil for a comment or an empty line.
    init?(_ text: Substring, line: Int) {
        let words: [Substring] = text.prefix { $0 != "#" }.split(separator: " ")
        guard let first = words.first else { return nil }
        self.line = line
        verb = String(first)
        for word in words.dropFirst() {
            if let sign = word.firstIndex(of: "=") {
                settings.append((key: String(word[..<sign]), value: String(word[sign...].dropFirst())))
            } else {
                arguments.append(String(word))
            }
        }
    }

    subscript(key: String) -> String? { settings.first { $0.key == key }?.value }

    func failure(_ reason: String) -> Violation { .liveness("the script stops in line \(line): \(reason)") }

    func require<Value>(_ value: Value?, _ subject: String) throws(Violation) -> Value {
        guard let value else { throw failure("there is no \(subject)") }
        return value
    }

    func argument(_ index: Int) throws(Violation) -> String {
        try require(arguments.dropFirst(index).first, "argument \(index + 1)")
    }

    func number(_ text: String) throws(Violation) -> UInt16 { try require(UInt16(text), "number \(text)") }

    /// - Parameter seconds: may be negative, or have a fraction.
    func time(_ seconds: String) throws(Violation) -> Microseconds {
        let time: Microseconds? = Double(seconds).flatMap { Microseconds(exactly: ($0 * 1_000_000).rounded()) }
        return try require(time, "time \(seconds)")
    }

    /// The case of this name.
    func choice<Value: CaseIterable>(_ name: String) throws(Violation) -> Value {
        try require(Value.allCases.first { "\($0)" == name }, "\(name) among \(Value.allCases)")
    }
}
