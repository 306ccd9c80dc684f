/// An encrypted line such as `URL=db://${PASSWORD}` is not kept, so a deployment of kept files takes its value from the
/// running service. That value is outdated once another `PASSWORD` is stored.
extension KeptProject {
    /// The variables from which each decrypted value was built. Unset ones are left out, because their names may be the
    /// end of a password with a dollar sign.
    func sourcesOfDecrypted(_ inputs: KeptInputs, _ loader: ComposeLoader) -> [String: [String]] {
        let names: Set<String> = Set(decrypted.values.flatMap(\.keys))
        var sources: [String: [String]] = loader.kept?.notes.decryptedSources ?? [:]
        for name in names where inputs.templates[name] != nil {
            var found: Set<String> = []
            var pending: [String] = [name]
            while let line = pending.popLast() {
                let used: [String] = (inputs.templates[line] ?? []).flatMap { Element.variableNames(in: $0) }
                for source in used where loader.environment[source] != nil || names.contains(source) {
                    // A stored variable hides its line, and so the variables of that line.
                    if found.insert(source).inserted, loader.stored[source] == nil { pending.append(source) }
                }
            }
            sources[name] = found.subtracting([name]).sorted()
        }
        return sources.filter { names.contains($0.key) && !$0.value.isEmpty }
    }

    /// Treats the decrypted values that lack the stored value of a source as not kept, so that no service gets them.
    ///
    /// - Returns: nil if there are none.
    func withholdingOutdatedValues(_ stored: StoredVariables) -> KeptProject? {
        var current = self
        for (scope, variables) in decrypted {
            for (name, value) in variables {
                let sources: [String] = (notes.decryptedSources?[name] ?? []).filter { values[$0] == nil }
                let parts: [String] = sources.compactMap { stored.values[$0] }.filter { !$0.isEmpty }
                if parts.allSatisfy({ value.contains($0) }) { continue }
                current.decrypted[scope]?[name] = Self.placeholder(for: name)
            }
        }
        return current.decrypted == decrypted ? nil : current
    }
}
