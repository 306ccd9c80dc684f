package import ArgumentParser
import CommandSupport
import Dashboard
import DockerSchema
import Operations
import StackClient
import SwarmClient

package struct DashboardCommand: AsyncParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "dashboard", abstract: "Show and manage the cluster in a browser",
        discussion: """
            EXAMPLES
              swarmctl dashboard enable --host swarm.example.com   # permanently
              swarmctl dashboard enable                            # the same at port 8443
              swarmctl dashboard                                   # until you end it
              swarmctl dashboard --listen 127.0.0.1:8000
            """,
        subcommands: [
            DashboardOpen.self, DashboardEnable.self, DashboardDisable.self, SignOnCommand.self, DashboardServe.self,
        ],
        defaultSubcommand: DashboardOpen.self)

    package init() {}
}

struct DashboardOpen: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "open", abstract: "Serve the dashboard until you end this command",
        discussion: """
            Prints a link that works once, in one browser. It needs neither a user nor the reverse proxy. \
            To serve the dashboard permanently, see `swarmctl dashboard enable --help`; `swarmctl dashboard disable` ends that.

            EXAMPLES
              swarmctl dashboard
              # from another machine:
              ssh -t -L 8000:127.0.0.1:8000 root@manager \\
                swarmctl dashboard --listen 127.0.0.1:8000
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(help: "Address to listen on: ADDRESS:PORT, where port 0 means a free one") var listen = "127.0.0.1:0"
    @Option(
        name: .customLong("host-name"),
        help: ArgumentHelp(
            "What browsers may call the dashboard, beside IP addresses and localhost; repeatable", valueName: "name"))
    var hostNames: [String] = []
    @OptionGroup var tls: DashboardTLSOptions

    func run(_ engine: EngineClient) async throws {
        guard let place = DashboardAddress(listen) else {
            throw CommandFailure("--listen \"\(listen)\" is not ADDRESS:PORT")
        }
        if let name = hostNames.first(where: { !DashboardGuard.isName($0) }) {
            throw CommandFailure(
                "--host-name \"\(name)\" is not a name as browsers send it: letters, digits, dots and dashes, without https:// "
                    + "and port")
        }
        let security = try tls.read()
        if !place.isLocal, security == nil {
            Console.error(
                "WARNING: traffic to \(listen) is not encrypted: anyone who intercepts it can use the dashboard")
        }
        // Fail now, rather than in the browser, if the daemon is unreachable or not a manager.
        _ = try await engine.get(["nodes"], as: [Docker.Node].self)
        let server = DashboardServer(engine, hostNames: hostNames, certificate: security)
        try await server.run(place.host, port: place.port) { port in
            let host = place.isAny ? hostNames.first ?? place.shownHost : place.shownHost
            Console.line(
                "\(security == nil ? "http" : "https")://\(PublishedPortText.host(host)):\(port)\(server.link)")
        }
    }
}

struct DashboardTLSOptions: ParsableArguments {
    @Option(
        name: .customLong("tls-cert"),
        help: ArgumentHelp("Certificate that browsers are shown, with its chain (PEM)", valueName: "file"))
    var certificate: String?
    @Option(name: .customLong("tls-key"), help: ArgumentHelp("Key of that certificate (PEM)", valueName: "file"))
    var key: String?

    func read() throws -> DashboardCertificate? {
        switch (certificate, key) {
        case (let certificate?, let key?): return try DashboardCertificate(certificate: certificate, key: key)
        case (nil, nil): return nil
        default: throw CommandFailure("--tls-cert and --tls-key must be used together")
        }
    }
}
