import ClusterModel

/// Limits the retries of scheduled jobs that state no limit, so that a failing run does not repeat its effects forever.
enum ScheduledAttempts {
    /// The first attempt is no restart.
    private static let restarts = 2
    private static let unlimited = ["always", "unless-stopped", "yes", "true", "on-failure"]

    /// Skips invalid services, which the stack's reader refuses.
    static func limit(in root: inout Element) {
        for service in (try? Field(root: root)["services"]?.members()) ?? [] {
            let labels: [String: String] = (try? service["deploy"]?["labels"]?.labels()) ?? [:]
            guard service.written("x-schedule") != nil || labels[JobSchedule.Label.times.rawValue] != nil,
                let (keys, value) = setting(for: service)
            else { continue }
            let place = service.keyPlace
            var element = Element(content: .scalar(Element.Scalar(text: value, isPlain: true)), place: place)
            for key in (["services", service.key] + keys).reversed() {
                element = Element(
                    content: .map([Element.Entry(key: key, keyPlace: place, value: element)]), place: place)
            }
            root = Merging.merge(root, element)
        }
    }

    private static func setting(for service: Field) -> (keys: [String], value: String)? {
        guard let policy = service["deploy"]?["restart_policy"] else {
            if let stated = service.written("restart"), !unlimited.contains(stated.element.text ?? "") { return nil }
            return (["restart"], "on-failure:\(restarts)")
        }
        guard (try? policy.members()) != nil, policy.written("max_attempts") == nil,
            policy["condition"]?.element.text != "none"
        else { return nil }
        return (["deploy", "restart_policy", "max_attempts"], "\(restarts)")
    }
}
