import ClusterModel
import Primitives

extension CanaryRule.Key {
    var composeKey: String { String(rawValue.map { $0 == "-" ? "_" : $0 }) }
}

/// `x-canary` and `x-sleep`, which act on the front door's requests. They are translated into service labels.
extension ServiceReader {
    /// Must be called after the routes are read.
    mutating func readTrafficRules() throws(ComposeError) {
        var fields = try canaryFields()
        fields[Sleep.label] = service.written("x-sleep")
        for (label, field) in fields.sorted(by: { $0.key < $1.key }) { spec.labels[label] = try field.nonEmptyText() }
        // The managers accept plain labels that a service without routes has had before.
        if fields.isEmpty, !spec.hasRoutes { return }
        do throws(Failure) {
            _ = try CanaryRule(labels: spec.labels)
            _ = try Sleep.idleTime(in: spec.labels)
        } catch {
            throw located(error, among: fields)
        }
        if let sleep = fields[Sleep.label], spec.mode.kind != .replicated {
            throw ComposeError(
                "\(sleep.path): services of the mode \(spec.mode.kind.rawValue) cannot sleep", at: sleep.keyPlace)
        }
    }

    /// The settings of `x-canary`, by their labels.
    private func canaryFields() throws(ComposeError) -> [String: Field] {
        guard let canary = service.written("x-canary") else { return [:] }
        guard canary.element.isMap else { return [CanaryRule.label: canary] }
        var fields: [String: Field] = [:]
        for member in try canary.members() where !member.element.isNull {
            guard let key = CanaryRule.Key.allCases.first(where: { $0.composeKey == member.key }) else {
                let names = CanaryRule.Key.allCases.map(\.composeKey).joined(separator: ", ")
                throw ComposeError(
                    "\(member.path) is not one of \(names)" + KnownKeys.advice(for: member), at: member.keyPlace)
            }
            fields[key.label] = member
        }
        if fields.isEmpty { throw canary.error("has neither a share nor a header") }
        return fields
    }

    /// Gives a label's failure the place where the file sets that label.
    private func located(_ failure: Failure, among fields: [String: Field]) -> ComposeError {
        let labels = service["deploy"]?["labels"]
        // A missing share has no place of its own.
        if let (label, fault) = failure.label,
            let field = fields[label] ?? labels?[label]
                ?? (label == CanaryRule.label ? service.written("x-canary") : nil)
        {
            return ComposeError("\(field.path): \(fault)\(field.unsetNote)", at: field.place)
        }
        let field = labels ?? service
        return ComposeError("\(field.path): \(failure.message)", at: field.place)
    }
}

extension StackReader {
    /// Must be called after the settings for other proxies are translated, which may give a service its routes.
    mutating func checkTrafficRules(of services: [ServicePlan], in root: Field) throws(ComposeError) {
        let fields: [String: Field] = Field.index(of: root["services"])
        for plan in services where !plan.spec.hasRoutes {
            guard let service = fields[plan.key] else { continue }
            let own = service.written("x-canary") ?? service.written("x-sleep")
            guard let field = own ?? service["x-autoscale"]?.written("requests") else { continue }
            try miss(
                ComposeError(
                    "\(field.path) acts on the reverse proxy's requests: give the service a host name with x-http",
                    at: field.keyPlace))
        }
    }
}
