/// The setting that selects a command's daemon. Pure.
package enum DaemonChoice: Hashable {
    /// `source` is the name of the option or variable.
    case address(String, source: String)
    case context(String)
    case local

    /// Keeps `swarmctl context use` from applying. `lab exec` sets it, so that a lab never acts on a real cluster.
    package static let localVariable = "SWARM_IGNORE_CURRENT_CONTEXT"

    /// - Parameter current: reads the choice of `swarmctl context use`; called only if nothing else decides.
    package init(host: String?, context: String?, environment: [String: String], current: () throws -> String?) rethrows
    {
        let settings = [("--host", host)] + ["SWARM_HOST", "DOCKER_HOST"].map { ($0, environment[$0]) }
        for case (let source, let address?) in settings where !address.isEmpty {
            self = .address(address, source: source)
            return
        }
        let isIgnored = environment[DaemonChoice.localVariable]?.isEmpty == false
        let name = try context ?? (isIgnored ? nil : current())
        self = name.flatMap { $0 == StoredContext.local.Name ? nil : .context($0) } ?? .local
    }

    /// The name of the context in effect. As in Docker, an explicit address counts as the default context.
    package var contextName: String { if case .context(let name) = self { name } else { StoredContext.local.Name } }

    /// Returns the warning for a context that an address overrides.
    package func warning(overriding name: String) -> String? {
        guard case .address(let address, let source) = self else { return nil }
        let remedy = source.hasPrefix("-") ? "leave out \(source)" : "unset \(source)"
        return
            "WARNING: context \"\(name)\" is not used, because \(source) is set: commands act on \(address) instead. "
            + "To use the context, \(remedy)"
    }
}
