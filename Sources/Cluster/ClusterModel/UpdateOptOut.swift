import Primitives

extension ServiceSpec {
    /// The label of a service's own `x-auto-update: false`.
    public static let manualUpdatesLabel = OwnLabel.manualUpdates.name

    public var optsOutOfUpdates: Bool { Bool(goNotation: labels[Self.manualUpdatesLabel] ?? "") == true }

    /// The label, as `KEY=VALUE`, with which the service or its containers tell Watchtower not to update them.
    public var watchtowerOptOut: String? {
        for (name, declines) in [("enable", false), ("monitor-only", true)] {
            let key = "com.centurylinklabs.watchtower.\(name)"
            let values = [labels[key], task.container.labels[key]].compactMap { $0 }
            if let value = values.first(where: { Bool(goNotation: $0) == declines }) { return "\(key)=\(value)" }
        }
        return nil
    }
}
