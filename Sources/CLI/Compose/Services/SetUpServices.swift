/// The services that Compose runs once, and that a stack would start again whenever they exit.
struct SetUpServices {
    /// Keys that decide about restarts, or that declare a server, for which any exit is a failure.
    private static let decidingKeys = ["restart", "deploy", "x-schedule", "ports", "x-http"]

    /// The keys of the services whose files leave open what an exit with 0 means.
    let undecided: Set<String>
    /// Files for Swarm omit `restart` for workers too, so the omission counts only if another service has the key.
    let areComplete: Bool

    init(among services: [Field]) {
        // The deployment runs these once in any case.
        var awaited: Set<String> = []
        for service in services {
            for key in ["depends_on", ServiceDependency.detailsKey] {
                let entries: [Field] = (try? service[key]?.members()) ?? []
                for entry in entries where entry["condition"]?.element.text == "service_completed_successfully" {
                    awaited.insert(entry.key)
                }
            }
        }
        let open: [Field] = services.filter { service in Self.decidingKeys.allSatisfy { service.written($0) == nil } }
        undecided = Set(open.map(\.key)).subtracting(awaited)
        areComplete = services.contains { $0.written("restart") != nil }
    }
}
