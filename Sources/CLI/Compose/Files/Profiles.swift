/// Applies `profiles`: a service with profiles is deployed only if one of them is active.
enum Profiles {
    /// Removes the services without an active profile, and all `profiles` keys, so that the result does not depend on
    /// the active profiles.
    ///
    /// - Parameter asked: the explicitly requested profiles; each one that no service has causes a warning.
    /// - Returns: the names of the removed services.
    static func apply(
        _ active: [String], to root: inout Element, asked: [String], _ diagnostics: inout Diagnostics
    ) throws(ComposeError) -> Set<String> {
        var disabled: Set<String> = []
        var known: Set<String> = []
        for service in try Field(root: root)["services"]?.members() ?? [] {
            guard let profiles = try service.written("profiles")?.texts(), !profiles.isEmpty else { continue }
            known.formUnion(profiles)
            diagnostics.profiles[service.key] = profiles
            if !active.contains("*"), profiles.allSatisfy({ !active.contains($0) }) { disabled.insert(service.key) }
            guard active.isEmpty else { continue }
            diagnostics.missingValues.append(
                MissingValue(
                    path: "services.\(service.key).profiles", cause: .optional("COMPOSE_PROFILES"),
                    place: service.keyPlace))
        }
        for profile in asked where profile != "*" && !known.contains(profile) {
            diagnostics.warn("no service has the profile \(profile)", at: Place(file: root.place.file))
        }
        try root.change(["services"]) { services in
            guard case .map(let entries) = services.content else { return }
            services.content = .map(
                entries.filter { !disabled.contains($0.key) }.map { entry in
                    var entry = entry
                    entry.value = entry.value.without("profiles")
                    return entry
                })
        }
        return disabled
    }
}
