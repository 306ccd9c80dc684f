package import SwarmClient

/// Runs `body`, and prints a notice to standard error if it takes longer than `seconds`.
///
/// - Parameter text: the notice; nil for none.
package func withNotice<Value>(
    _ text: String?, after seconds: Int = CommandLimits.silenceSeconds, to output: CommandOutput = .standard,
    _ body: () async throws -> Value
) async rethrows -> Value {
    let notice = Task {
        try await Task.sleep(for: .seconds(seconds))
        if let text { output.error(text) }
    }
    defer { notice.cancel() }
    return try await body()
}

extension ImageLookup {
    /// The notice to show while the managers query registries; nil if no lookup is needed or standard error is not a
    /// terminal.
    package static func notice(of images: [String], to output: CommandOutput = .standard) -> String? {
        let asked = images.filter { !$0.contains("@") }
        guard output.isErrorTerminal, !asked.isEmpty else { return nil }
        return "Registries are asked for digests of \(asked.joined(separator: ", ")), for "
            + "\(CommandLimits.imageAnswerSeconds) seconds at the most."
    }
}
