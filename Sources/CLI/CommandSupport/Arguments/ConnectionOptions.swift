package import ArgumentParser
package import SwarmClient

/// The options for connecting to the daemon.
package struct ConnectionOptions: ParsableArguments {
    @Option(
        name: [.customShort("H"), .long],
        help: ArgumentHelp("Address of the daemon: \(EngineClient.addressForms)", valueName: "address"))
    package var host: String?
    @Option(
        name: .customLong("context"),
        help: ArgumentHelp("Context to use, unless --host, SWARM_HOST or DOCKER_HOST is set", valueName: "name"))
    package var contextName: String?
    @Option(help: ArgumentHelp("CA certificate that the daemon's certificate is checked with (PEM)", valueName: "file"))
    package var tlscacert: String?
    @Option(help: ArgumentHelp("Client certificate for TLS (PEM)", valueName: "file")) package var tlscert: String?
    @Option(help: ArgumentHelp("Key of the client certificate (PEM)", valueName: "file")) package var tlskey: String?

    package init() {}
}

extension ConnectionOptions {
    /// Prints a warning if `--context` has no effect.
    package func choice(_ environment: [String: String], usesCurrentContext: Bool = true) throws -> DaemonChoice {
        let choice = try DaemonChoice(host: host, context: contextName, environment: environment) {
            usesCurrentContext ? try ContextStore(environment: environment).chosen() : nil
        }
        if let warning = contextName.flatMap(choice.warning(overriding:)) { Console.error(warning) }
        return choice
    }

    package func engine(_ environment: [String: String], usesCurrentContext: Bool) throws -> EngineClient {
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
