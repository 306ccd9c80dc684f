public import Updating

/// Asks registries about newer images.
public protocol ImageCheckPort: Sendable {
    /// Answers each question, also if its registry does not. No request begins after the time.
    func answers(to questions: [RegistryQuestion], within time: Duration) async -> [RegistryQuestion: RegistryAnswer]
}
