import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

struct HTTPCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "http", abstract: "Manage the reverse proxy: host names and certificates",
        subcommands: [HTTPList.self, HTTPInspect.self, HTTPSet.self, HTTPRenew.self, HTTPLogs.self])
}

struct HTTPList: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List the hosts that the cluster serves, and their problems",
        discussion: "EXAMPLE: swarmctl http ls")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions

    func run(_ engine: EngineClient) async throws {
        let report = try await engine.doorReport()
        let rows = report.status.Routes.map { route -> [String: String] in
            [
                "Name": route.url, "Host": route.Host, "Path": route.Path, "Service": route.Service,
                "Port": route.Port.map { String($0) } ?? "",
                "Tasks": route.Asleep == true && output.isTable ? "asleep" : String(route.Tasks),
                "Certificate": route.Certificate.words, "NotAfter": route.Certificate.NotAfter ?? "",
                "Fault": route.Certificate.Fault ?? "", "RedirectsTo": route.RedirectsTo ?? "",
                "Maintenance": route.Maintenance == true ? "on" : "",
            ]
        }
        var columns = [
            ("URL", "Name"), ("SERVICE", "Service"), ("PORT", "Port"), ("TASKS", "Tasks"), ("TLS", "Certificate"),
        ]
        if report.status.Routes.contains(where: { $0.RedirectsTo != nil }) {
            columns.append(("REDIRECTS TO", "RedirectsTo"))
        }
        if report.status.Routes.contains(where: { $0.Maintenance == true }) {
            columns.append(("MAINTENANCE", "Maintenance"))
        }
        try Listing(columns: columns, rows: rows, key: "Name").print(output)
        for problem in report.problems { Console.error("WARNING: \(problem)") }
    }
}

struct HTTPInspect: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect", abstract: "Show the reverse proxy's settings, routes and nodes",
        discussion: "EXAMPLE: swarmctl http inspect --format '{{json .Settings}}'")

    @OptionGroup var connection: ConnectionOptions
    @Option(name: .shortAndLong, help: "Output format: json, or a template such as {{.Settings.ACMEDirectory}}")
    var format: String?

    func run(_ engine: EngineClient) async throws {
        let status = try await engine.get(EngineClient.doorPath, as: JSONValue.self)
        try Inspection.print([status], format: format)
    }
}

struct HTTPRenew: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "renew", abstract: "Order a host's certificate now, with a new key",
        discussion: "EXAMPLE: swarmctl http renew shop.example.com")

    @OptionGroup var connection: ConnectionOptions
    @Flag(
        help: "Delete the present certificate and its key: at once if no service needs it, else when the next is there")
    var drop = false
    @Flag(help: "With --drop: delete it at once, although the host then has no HTTPS until the next is there")
    var force = false
    @Argument(help: "The host, as `http ls` shows it, without the scheme") var host: String

    func run(_ engine: EngineClient) async throws {
        if force, !drop { throw CommandFailure("--force has no effect without --drop") }
        let name = try HostName(host)
        let query: [(String, String)] = [("host", name.description), ("drop", "\(drop)"), ("force", "\(force)")]
        try await engine.send("POST", EngineClient.doorPath + ["renew"], query)
        var isServed = !drop
        if drop, !force {
            isServed = try await engine.doorReport().status.Routes.contains {
                $0.Host == name.description && $0.Certificate.Kind == .acme && $0.Certificate.NotAfter != nil
            }
        }
        Console.line(
            "\(isServed ? "Renewing" : "Dropped") the certificate of \(name): `swarmctl http ls` shows the next one")
        if drop, isServed {
            Console.error("The present one is served until the next is there; --force deletes it now.")
        }
    }
}

struct HTTPSet: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "set", abstract: "Change the reverse proxy's settings",
        discussion: """
            Settings without an option stay as they are. An empty value restores the default.

            EXAMPLES
              swarmctl http set --acme-email ops@example.com
              swarmctl http set --dns-provider cloudflare --dns-zone example.com \\
                --dns-token-file token.txt
              swarmctl http set --dns-server ns1.example.com --dns-key-file acme.key
              swarmctl http set --trusted-proxy 10.0.0.0/24 --proxy-protocol
              swarmctl http set --ports 8080,8443
              swarmctl http set --page 503=maintenance.html
            """)

    private static let stagingDirectory = "https://acme-staging-v02.api.letsencrypt.org/directory"

    @OptionGroup var connection: ConnectionOptions
    @Option(
        help: ArgumentHelp("The authority's directory: a URL, or Let's Encrypt's staging or default", valueName: "url"))
    var acmeDirectory: String?
    @Option(help: ArgumentHelp("The contact of the cluster's account there", valueName: "address")) var acmeEmail:
        String?
    @Option(help: ArgumentHelp("Trust the certificates in this PEM file for the directory", valueName: "file"))
    var acmeCacert: String?
    @Flag(inversion: .prefixedNo, help: "Order certificates without checking that their names lead to the cluster")
    var acmeSkipCheck: Bool?
    @Option(
        help: ArgumentHelp("The provider for DNS challenges: cloudflare, or one of Lexicon's", valueName: "name"))
    var dnsProvider: String?
    @Option(help: ArgumentHelp("One of your zones there, in which a test record checks the token", valueName: "domain"))
    var dnsZone: String?
    @Option(help: ArgumentHelp("Its token, or a line NAME=VALUE for each of Lexicon's options", valueName: "file"))
    var dnsTokenFile: String?
    @Option(help: ArgumentHelp("The name server that takes updates for DNS challenges", valueName: "host[:port]"))
    var dnsServer: String?
    @Option(help: ArgumentHelp("Its TSIG key: ALGORITHM:NAME:BASE64, or the output of tsig-keygen", valueName: "file"))
    var dnsKeyFile: String?
    @Option(help: ArgumentHelp("A program on the managers that sets the DNS records instead", valueName: "path"))
    var dnsHook: String?
    @Option(
        help: ArgumentHelp(
            "Whether the hook gets a CNAME's target: follow, ignore, or auto to try both", valueName: "mode"))
    var dnsHookCname: String?
    @Option(
        help: ArgumentHelp(
            "Address or subnet of a proxy in front of the nodes, or none; repeatable, replaces the list",
            valueName: "subnet"))
    var trustedProxy: [String] = []
    @Flag(inversion: .prefixedNo, help: "Expect the PROXY protocol from the trusted proxies") var proxyProtocol: Bool?
    @Option(help: ArgumentHelp("The HTML page for the status 404 or 503; repeatable", valueName: "status=file"))
    var page: [String] = []
    @Flag(inversion: .prefixedNo, help: "Log each request on its entry node, with the client's address")
    var accessLog: Bool?
    @Option(help: ArgumentHelp("The nodes' ports for HTTP and HTTPS (default: 80,443)", valueName: "http,https"))
    var ports: String?

    func run(_ engine: EngineClient) async throws {
        let request = try request(contents: Surroundings.current.contents)
        try await engine.send("POST", EngineClient.doorPath, [], request)
        Console.line("Changed the reverse proxy's settings")
        if ports != nil, try await engine.doorReport().status.Nodes.count > 1 {
            Console.error("A node on which a new port is taken stays at its old ones: `swarmctl http ls` names it.")
        }
    }

    func request(contents: (String) throws -> String) throws -> Docker.HTTPSettings {
        func read(_ path: String) throws -> String {
            if path.isEmpty { return "" }
            let text = try contents(path)
            // An empty text would remove the setting.
            if text.stripped.isEmpty { throw CommandFailure("the file \(path) is empty") }
            return text
        }
        var request = Docker.HTTPSettings()
        request.ACMEDirectory = acmeDirectory.map { ["default": "", "staging": HTTPSet.stagingDirectory][$0] ?? $0 }
        (request.ACMEEmail, request.ACMESkipCheck) = (acmeEmail, acmeSkipCheck)
        request.ACMECACert = try acmeCacert.map(read)
        (request.DNSServer, request.DNSHook, request.ProxyProtocol) = (dnsServer, dnsHook, proxyProtocol)
        (request.AccessLog, request.DNSHookCNAME) = (accessLog, dnsHookCname)
        request.DNSKey = try dnsKeyFile.map(read).map(HTTPSet.key)
        (request.DNSProvider, request.DNSZone) = (dnsProvider, dnsZone)
        if let dnsTokenFile {
            let text: String
            do { text = try read(dnsTokenFile) } catch {
                // The error would quote a token that stands in place of the path.
                throw CommandFailure("--dns-token-file needs the path of a readable file that holds the token")
            }
            request.DNSCredentials = try HTTPSet.credentials(text)
        }
        request.Ports = try ports?.split(separator: ",").map { text in
            guard let port = UInt16(text) else { throw CommandFailure("--ports: write two ports, such as 8080,8443") }
            return port
        }
        if !trustedProxy.isEmpty {
            request.TrustedProxies = [["none"], [""]].contains(trustedProxy) ? [] : trustedProxy
        }
        for text in page {
            guard let equals = text.firstIndex(of: "=") else {
                throw CommandFailure("--page \"\(text)\": write STATUS=FILE")
            }
            let html = try read(String(text[equals...].dropFirst()))
            request.Pages = (request.Pages ?? [:]).merging([String(text[..<equals]): html]) { $1 }
        }
        if request == Docker.HTTPSettings() {
            throw CommandFailure("nothing to change: see `swarmctl http set --help`")
        }
        return request
    }

    /// Reads a token, or lines of `NAME=VALUE`. A token in Base64 has `=` only at its end.
    static func credentials(_ text: String) throws -> [String: String] {
        let lines = text.split(whereSeparator: \.isNewline).map { $0.stripped }.filter { !$0.isEmpty }
        var credentials: [String: String] = [:]
        for line in lines {
            let name = line.prefix { $0 != "=" }
            let value = line.dropFirst(name.count + 1).stripped
            if value.contains(where: { $0 != "=" }) {
                credentials[name.stripped.lowercased().replacing("-", with: "_")] = String(value)
            } else if lines.count == 1 {
                credentials[DNSProvider.tokenName] = String(line)
            } else {
                throw CommandFailure("--dns-token-file: write only the token, or NAME=VALUE in each line")
            }
        }
        return credentials
    }

    /// Converts `key "NAME" { algorithm ALGORITHM; secret "BASE64"; };`, and leaves other text to the daemon's check.
    static func key(_ text: String) -> String {
        let words = text.split { $0.isWhitespace || "\"{};".contains($0) }
        guard words.count == 6, words[0] == "key", words[2] == "algorithm", words[4] == "secret" else {
            return String(text.stripped)
        }
        return "\(words[3].lowercased()):\(words[1]):\(words[5])"
    }
}
