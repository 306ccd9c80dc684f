import SwarmClient

/// Runs `body`, and prints a notice to standard error if it takes longer than `seconds`.
///
/// - Parameter text: the notice; nil for none.
func withNotice<Value>(
    _ text: String?, after seconds: Int = CommandLimits.silenceSeconds, _ body: () async throws -> Value
) async rethrows -> Value {
    let notice = Task {
        try await Task.sleep(for: .seconds(seconds))
        if let text { Console.error(text) }
    }
    defer { notice.cancel() }
    return try await body()
}

extension ImageLookup {
    /// The notice to show while the managers query registries; nil if no lookup is needed or standard error is not a
    /// terminal.
    static func notice(of images: [String]) -> String? {
        let asked = images.filter { !$0.contains("@") }
        guard Console.isErrorTerminal, !asked.isEmpty else { return nil }
        return "Registries are asked for digests of \(asked.joined(separator: ", ")), for "
            + "\(CommandLimits.imageAnswerSeconds) seconds at the most."
    }
}
