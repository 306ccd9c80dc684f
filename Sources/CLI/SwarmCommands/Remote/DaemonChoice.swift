/// The setting that selects a command's daemon. Pure.
enum DaemonChoice: Hashable {
    /// `source` is the name of the option or variable.
    case address(String, source: String)
    case context(String)
    case local

    /// Keeps `swarmctl context use` from applying. `lab exec` sets it, so that a lab never acts on a real cluster.
    static let localVariable = "SWARM_IGNORE_CURRENT_CONTEXT"

    /// - Parameter current: reads the choice of `swarmctl context use`; called only if nothing else decides.
    init(host: String?, context: String?, environment: [String: String], current: () throws -> String?) rethrows {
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
    var contextName: String { if case .context(let name) = self { name } else { StoredContext.local.Name } }

    /// Returns the warning for a context that an address overrides.
    func warning(overriding name: String) -> String? {
        guard case .address(let address, let source) = self else { return nil }
        let remedy = source.hasPrefix("-") ? "leave out \(source)" : "unset \(source)"
        return
            "WARNING: context \"\(name)\" is not used, because \(source) is set: commands act on \(address) instead. "
            + "To use the context, \(remedy)"
    }
}

extension ConnectionOptions {
    /// Prints a warning if `--context` has no effect.
    func choice(_ environment: [String: String], usesCurrentContext: Bool = true) throws -> DaemonChoice {
        let choice = try DaemonChoice(host: host, context: contextName, environment: environment) {
            usesCurrentContext ? try ContextStore(environment: environment).chosen() : nil
        }
        if let warning = contextName.flatMap(choice.warning(overriding:)) { Console.error(warning) }
        return choice
    }

    func engine(_ environment: [String: String], usesCurrentContext: Bool) throws -> EngineClient {
        guard case .context(let name) = try choice(environment, usesCurrentContext: usesCurrentContext) else {
            let certificates = try ClientCertificates.find(
                authority: tlscacert, certificate: tlscert, key: tlskey, environment: environment)
            return try EngineClient(host: host, certificates: certificates, environment: environment)
        }
        let store = ContextStore(environment: environment)
        // No fallback to this machine: the command was meant for another cluster.
        guard let context = try store.find(name) else {
            guard contextName == nil else { throw ContextStore.missing(name) }
            throw CommandFailure(
                "the current context \"\(name)\" no longer exists: choose another, or this machine with "
                    + "`swarmctl context use default`")
        }
        guard !context.host.isEmpty else { throw CommandFailure("context \"\(name)\" has no address of a daemon") }
        // The options replace single files of the context. SWARM_CERT_PATH and DOCKER_CERT_PATH do not apply.
        var certificates = try store.certificates(of: context)
        if tlscacert != nil || tlscert != nil || tlskey != nil {
            certificates = ClientCertificates(
                authority: tlscacert ?? certificates?.authority, certificate: tlscert ?? certificates?.certificate,
                key: tlskey ?? certificates?.key, skipsVerification: context.skipsVerification && tlscacert == nil)
        }
        var engine = try EngineClient(host: context.host, certificates: certificates, environment: environment)
        // With another certificate, the command may act as another user than the context does.
        if tlscacert == nil, tlscert == nil { engine.context = name }
        return engine
    }
}
