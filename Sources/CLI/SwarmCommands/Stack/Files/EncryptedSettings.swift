import ClusterModel
import Compose
import DockerSchema

extension StackPlan {
    /// Names the settings with decrypted values in a label of their service. Later diffs and histories have no key,
    /// and know from it what to mask.
    ///
    /// - Parameters:
    ///   - values: all decrypted values, which are searched for in variables.
    ///   - secrets: those that are searched for in other settings too.
    mutating func labelEncryptedSettings(values: [String], secrets: [String]) {
        guard !values.isEmpty else { return }
        // A command splits a value into words, and JSON escapes some of its characters.
        let words = secrets.flatMap { $0.split { $0.isWhitespace || "\"'\\".contains($0) } }
            .filter { $0.utf8.count >= CommandLimits.encryptedWordBytes }
        for index in services.indices {
            let fields = SpecFields(Docker.ServiceSpec(services[index].spec)) { $0 }
            let names = fields.names { name, text in
                words.contains { text.contains($0) }
                    || (name.hasPrefix("environment.") && values.contains { text.contains($0) })
            }
            if !names.isEmpty { services[index].spec.labels[StackLabels.encrypted] = names.joined(separator: ",") }
        }
    }
}
