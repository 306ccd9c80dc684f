import AccessSchema
package import ArgumentParser
import ClusterModel
package import CommandSupport
import Dashboard
import DockerSchema
import Glibc
import LinuxSystem
import Operations
import Primitives
import StackClient
package import SwarmClient

package struct DashboardEnable: ClusterCommand {
    package static let configuration = CommandConfiguration(
        commandName: "enable", abstract: "Serve the dashboard permanently, and print a link to choose a password",
        discussion: """
            With --host, the cluster's reverse proxy serves the dashboard, and gets its certificate. With --host-name, \
            a reverse proxy of your own serves it by HTTPS, and the managers answer only that proxy, by plain HTTP unless \
            you give a certificate. With neither, each manager serves it at a port, with a self-signed certificate.

            Running the command again replaces these settings. The link is printed as long as no administrator has a password.

            EXAMPLES
              swarmctl dashboard enable --host swarm.example.com
              swarmctl dashboard enable --port 9443 --user ada
              # behind your own proxy on the manager:
              swarmctl dashboard enable --listen 127.0.0.1:8000 \\
                --host-name swarm.example.com
              # behind one in a container, or on another machine:
              swarmctl dashboard enable --listen 0.0.0.0:8000 \\
                --host-name swarm.example.com --trusted-proxy 192.168.1.5
            """)

    @OptionGroup package var connection: ConnectionOptions
    @Option(
        help: ArgumentHelp(
            "Host name that the cluster's reverse proxy serves; --host NAME means the same", valueName: "name"))
    var httpHost: String?
    @Option(help: "Port of the managers, without a host name (default: \(ServedDashboard.usualPort))") var port: UInt16?
    @Option(help: ArgumentHelp("Like --port, but at one IP address", valueName: "address:port")) var listen: String?
    @Option(
        name: .customLong("host-name"),
        help: ArgumentHelp("What browsers call your own reverse proxy; repeatable", valueName: "name[:port]"))
    var hostNames: [String] = []
    @Option(
        name: .customLong("trusted-proxy"),
        help: ArgumentHelp(
            "Address or subnet from which that proxy connects; repeatable (default: this machine, if --listen is 127.0.0.1)",
            valueName: "subnet"))
    var trustedProxies: [String] = []
    @Option(help: ArgumentHelp("Administrator who gets the link (default: admin)", valueName: "name")) var user: String?
    @OptionGroup var tls: DashboardTLSOptions

    package init() {}

    package func validate() throws {
        if httpHost != nil, port != nil {
            throw ValidationError(
                "--host and --port cannot be used together: a host name has the reverse proxy's ports")
        }
        if httpHost != nil, listen != nil || !hostNames.isEmpty || !trustedProxies.isEmpty {
            throw ValidationError(
                "--host is for the cluster's reverse proxy, and --listen, --host-name and --trusted-proxy are for one of "
                    + "your own: choose one way")
        }
        guard let listen else { return }
        if port != nil { throw ValidationError("--listen and --port cannot be used together: --listen has the port") }
        if DashboardAddress(listen) == nil {
            throw ValidationError("--listen \"\(listen)\" is not ADDRESS:PORT, such as 127.0.0.1:8000")
        }
    }

    package func run(_ engine: EngineClient) async throws {
        let host = try httpHost.map { try HostName(option: $0) }
        var wish = Docker.DashboardSettings(Enabled: true)
        let own = try tls.read()?.texts
        let pair = try own ?? DashboardCertificate.selfSigned(host: host?.description)
        (wish.Host, wish.Port, wish.IsOwnCertificate) = (host?.description, port, own != nil)
        (wish.Certificate, wish.Key) = (pair.certificate, pair.key)
        try await addProxy(to: &wish, engine)
        let invitation = try await invitation(engine)
        var (door, planned) = (FrontDoor(), ServedDashboard())
        (planned.host, planned.isOwnCertificate) = (wish.Host ?? "", own != nil)
        door.dashboard = planned
        if let site = door.dashboardSite { try await engine.announceRoutes(of: [site]) }
        try await engine.setDashboard(wish)
        let served = try await awaitStart(engine)
        if let site = door.dashboardSite { await engine.reportRoutes(of: [site], isQuiet: true) }
        let routes = try await engine.doorReport().status.Routes
        if let proxies = served.TrustedProxies {
            let listened = served.ListenAddress ?? "0.0.0.0"
            let address = listened == "0.0.0.0" ? "MANAGER" : PublishedPortText.host(listened)
            Console.error(
                "Point your reverse proxy at \(own == nil ? "http" : "https")://\(address):\(served.Port ?? 0), which "
                    + "answers only \(proxies.joined(separator: ", ")). The proxy must serve HTTPS, pass on WebSockets, and "
                    + "set X-Forwarded-For.")
        } else if own == nil,
            !routes.contains(where: { $0.Service == ServedDashboard.name && $0.Certificate.Kind == .acme })
        {
            Console.error(
                "Browsers warn of its self-signed certificate. Accept it if it has the SHA-256 fingerprint\n"
                    + (try DashboardCertificate.fingerprint(of: served.Certificate ?? "")))
        }
        let address = served.URL ?? ""
        if let provider = try? await engine.signOn(), !provider.Issuer.isEmpty,
            !provider.DashboardURLs.contains(address)
        {
            Console.warning(
                "single sign-on does not work at this address yet: run \(Remedy.signOnAt(address)), and give the "
                    + "provider the redirect URL that this prints")
        }
        guard let invitation else {
            Console.line("The dashboard is at \(address)")
            return Console.error("For a lost password, run `swarmctl user invite NAME --browser`.")
        }
        var change = AccessJSON.UserChange()
        (change.Admin, change.LinkForSeconds) = (true, AccessJSON.UserChange.usualSeconds)
        let answer = try await engine.changeUser(invitation.name, change, invitation.verb)
        let link = AccessJSON.PasswordLink.url(base: address, secret: answer.LinkSecret ?? "")
        Console.line("The dashboard is at \(address). To choose the password of \(invitation.name), open this link:")
        Console.line("\n    \(link)\n")
        Console.error("The link works once, within \(AccessJSON.UserChange.usualSeconds / 3600) hours.")
    }

    /// Adds where the managers listen, and for which reverse proxy of the user's.
    private func addProxy(to wish: inout Docker.DashboardSettings, _ engine: EngineClient) async throws {
        if listen == nil, hostNames.isEmpty, trustedProxies.isEmpty { return }
        // For 0.9.0: its managers would ignore these settings, and serve every client.
        let versions = try await engine.get(["nodes"], as: [Docker.Node].self)
            .compactMap { EngineVersion($0.Description?.Engine.EngineVersion ?? "") }
        guard versions.allSatisfy({ $0 >= StateFormat.since }) else {
            throw CommandFailure(
                "--listen, --host-name and --trusted-proxy need \(StateFormat.since) on all nodes: finish the upgrade first"
            )
        }
        if let place = listen.flatMap({ DashboardAddress($0) }) {
            wish.ListenAddress = place.host
            wish.Port = UInt16(place.port)
        }
        wish.HostNames = hostNames
        wish.TrustedProxies = trustedProxies
    }

    /// The user who gets a link, and whether to `create` or `update` it; nil if an administrator can log in already.
    private func invitation(_ engine: EngineClient) async throws -> (name: String, verb: String)? {
        let users = try await engine.get(["users"], as: [AccessJSON.User].self)
        let name = user ?? "admin"
        if users.contains(where: { $0.Admin && $0.HasPassword == true && (user == nil || $0.Name == name) }) {
            return nil
        }
        guard let existing = users.first(where: { $0.Name == name }) else { return (name, "create") }
        guard existing.Admin else {
            throw CommandFailure(
                "nothing was changed, because the user \(name) is no administrator: name one with --user")
        }
        return (name, "update")
    }

    private func awaitStart(_ engine: EngineClient) async throws -> Docker.DashboardSettings {
        let deadline = ContinuousClock.now + .seconds(DashboardLimits.enableSeconds)
        while true {
            guard let served = try await engine.doorReport().status.Settings.Dashboard else {
                throw engine.lacks("the dashboard's settings")
            }
            guard let fault = served.Fault else { return served }
            guard ContinuousClock.now < deadline else {
                throw CommandFailure(
                    "the dashboard is enabled, but this manager does not serve it: \(fault). It keeps trying; "
                        + "run this command again for the link", status: .timedOut)
            }
            try await Task.sleep(for: .milliseconds(DashboardLimits.enablePollMilliseconds))
        }
    }
}

struct DashboardDisable: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "disable", abstract: "Stop serving the dashboard, and end its logins",
        discussion: """
            Users keep their passwords. `swarmctl dashboard` still works.

            EXAMPLE: swarmctl dashboard disable
            """)

    @OptionGroup var connection: ConnectionOptions

    func run(_ engine: EngineClient) async throws {
        guard let address = try await engine.dashboardURL() else {
            return Console.error("The dashboard is not enabled.")
        }
        try await engine.setDashboard(Docker.DashboardSettings(Enabled: false))
        Console.line("The dashboard at \(address) is disabled.")
    }
}

/// The process that a manager keeps running. Its standard input holds the ``ServedDashboard``.
struct DashboardServe: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "serve", abstract: "Serve an enabled dashboard for swarmd", shouldDisplay: false)
    /// The descriptor that gets a byte once requests are served. The listening sockets follow it.
    private static let ready: Int32 = 4

    @Argument(help: "Path of the login socket") var logins: String
    @Argument(help: "Number of listening sockets") var sockets: UInt8

    func run() async throws {
        let descriptors = (0..<Int32(sockets)).map { Self.ready + 1 + $0 }
        // The programs that the dashboard runs must not keep its ports.
        for number in descriptors { _ = fcntl(number, F_SETFD, FD_CLOEXEC) }
        if let home = getenv("HOME") { _ = chdir(home) }
        let served = try ServedDashboard(
            serialized: try InputFile.bytes(orInput: "-", limit: DashboardLimits.certificateBytes))
        try await DashboardServer(served, loginSocket: logins).run(sockets: descriptors) {
            _ = write(Self.ready, "\n", 1)
            close(Self.ready)
        }
    }
}

extension EngineClient {
    fileprivate func setDashboard(_ wish: Docker.DashboardSettings) async throws {
        var settings = Docker.HTTPSettings()
        settings.Dashboard = wish
        _ = try await send("POST", EngineClient.doorPath, [], settings)
    }
}
