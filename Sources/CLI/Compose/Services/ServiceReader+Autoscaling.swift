import ClusterModel

extension ServiceReader {
    /// Reads `x-autoscale: {min: 2, max: 10, cpu: 70%}`, or the equivalent labels, which also work with Docker's
    /// client.
    mutating func readAutoscaling() throws(ComposeError) {
        let own = service["x-autoscale"]
        for member in try own?.members() ?? [] where !member.element.isNull {
            guard let label = AutoscaleRule.Label(rawValue: member.key) else {
                let names = AutoscaleRule.Label.allCases.map(\.rawValue).joined(separator: ", ")
                throw ComposeError("\(member.path) must be one of \(names)", at: member.keyPlace)
            }
            spec.labels[label.name] = try member.nonEmptyText()
        }
        let field = own ?? service["deploy"]?["labels"] ?? service
        let rule: AutoscaleRule
        do throws(AutoscaleRule.Fault) {
            guard let found = try AutoscaleRule(labels: spec.labels, task: spec.task) else { return }
            rule = found
        } catch {
            let part = error.label.flatMap { own?[$0.rawValue] ?? field[$0.name] } ?? field
            throw ComposeError("\(part.path): \(error.text)", at: part.place)
        }
        guard spec.mode.kind == .replicated else {
            throw ComposeError(
                "\(field.path): services of the mode \(spec.mode.kind.rawValue) are not autoscaled", at: field.keyPlace)
        }
        try settleReplicas(rule)
    }

    /// Sets the initial replica count: the rule's minimum, unless the file gives one.
    private mutating func settleReplicas(_ rule: AutoscaleRule) throws(ComposeError) {
        let written = [service["deploy"]?["replicas"], service["scale"]].compactMap { $0 }.first { !$0.isNullOrEmpty }
        guard let written else {
            spec.mode = .replicated(rule.replicas.lowerBound)
            return
        }
        guard case .replicated(let count) = spec.mode, count > 0, !rule.replicas.contains(count) else { return }
        throw ComposeError(
            "\(written.path): autoscaling gives the service \(rule.replicas.lowerBound) to \(rule.replicas.upperBound) replicas, not \(count)",
            at: written.place)
    }
}
