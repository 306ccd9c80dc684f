import ArgumentParser
import CommandSupport
import DockerSchema
import FoundationEssentials
import Glibc
import LinuxSystem
import Operations
import SwarmClient

struct ContextCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "context", abstract: "Manage the names of clusters that this machine talks to",
        discussion: """
            swarmctl and docker share their contexts, in DOCKER_CONFIG or ~/.docker. Each has its own current context. \
            --host, SWARM_HOST and DOCKER_HOST override a context.
            """,
        subcommands: [
            ContextAdd.self, ContextCreate.self, ContextList.self, ContextInspect.self, ContextUse.self,
            ContextShow.self,
            ContextRemove.self,
        ])

    fileprivate static var environment: [String: String] { ProcessInfo.processInfo.environment }
    fileprivate static var store: ContextStore { ContextStore(environment: environment) }
}

struct ContextCreate: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "create", abstract: "Create a context",
        discussion: """
            TLS files are copied into the context.

            EXAMPLES
              swarmctl context create prod --host ssh://root@node1
              swarmctl context create ci --host tcp://192.0.2.10:2376 \\
                --tlscacert ca.pem --tlscert cert.pem --tlskey key.pem
            """)

    @Argument(help: "Name of the context") var name: String
    @Option(
        name: [.customShort("H"), .long],
        help: ArgumentHelp("Address of the daemon: \(EngineClient.addressForms)", valueName: "address"))
    var host: String?
    @Option(help: ArgumentHelp("CA certificate that the daemon's certificate is checked with (PEM)", valueName: "file"))
    var tlscacert: String?
    @Option(help: ArgumentHelp("Client certificate for TLS (PEM)", valueName: "file")) var tlscert: String?
    @Option(help: ArgumentHelp("Key of the client certificate (PEM)", valueName: "file")) var tlskey: String?
    @Option(help: "The same in Docker's spelling: host=ADDRESS[,ca=FILE,cert=FILE,key=FILE]") var docker: String?
    @Option(help: "Description of the context") var description: String?

    func run() throws {
        var fields = ["host": host, "ca": tlscacert, "cert": tlscert, "key": tlskey].compactMapValues { $0 }
        let given = try docker.map { try FlagValue.fields($0).sorted { $0.key < $1.key } }
        for (key, value) in given ?? [] {
            guard ["host", "ca", "cert", "key"].contains(key) else {
                throw CommandFailure("--docker: unknown key \"\(key)\"; use host, ca, cert or key")
            }
            guard fields.updateValue(value, forKey: key) == nil else {
                throw CommandFailure("--docker: \(key) is given twice")
            }
        }
        guard let address = fields["host"], !address.isEmpty else {
            throw CommandFailure("the daemon's address is missing: add --host ssh://USER@HOST", status: .wrongUsage)
        }
        let certificates = ClientCertificates(authority: fields["ca"], certificate: fields["cert"], key: fields["key"])
        // This checks the address and the files, and does not connect.
        let engine = try EngineClient(
            host: address, certificates: fields.count > 1 ? certificates : nil, environment: [:])
        if fields.count > 1 {
            guard case .host(_, _, isSecure: true) = engine.endpoint else {
                throw CommandFailure("TLS files work only with tcp://HOST:PORT, not with \(address)")
            }
        }
        try ContextCommand.store.add(StoredContext(name, host: address, description: description), certificates)
        Console.line(name)
    }
}

struct ContextList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List contexts",
        discussion: """
            A * marks the context that swarmctl uses.

            EXAMPLE: swarmctl context ls
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions

    func run() throws {
        let choice = try connection.choice(ContextCommand.environment)
        let contexts = try ContextCommand.store.all()
        let isMarked = (output.format ?? "table") == "table" && !output.quiet
        let rows = contexts.map { context in
            let isCurrent = context.Name == choice.contextName
            var row = [
                "Name": context.Name + (isCurrent && isMarked ? " *" : ""), "Current": String(isCurrent),
                "Description": context.Metadata?.Description ?? "", "DockerEndpoint": context.host,
            ]
            if isCurrent, case .address(let address, let source) = choice {
                (row["DockerEndpoint"], row["Description"]) = (address, "Set by \(source)")
            }
            return row
        }
        let columns = [("NAME", "Name"), ("DESCRIPTION", "Description"), ("ENDPOINT", "DockerEndpoint")]
        try Listing(columns: columns, rows: rows, key: "Name").print(output)
        if !contexts.contains(where: { $0.Name == choice.contextName }) {
            Console.error("WARNING: the current context \"\(choice.contextName)\" does not exist")
        }
    }
}

struct ContextInspect: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect", abstract: "Display detailed information on contexts",
        discussion: "EXAMPLE: swarmctl context inspect -f '{{.Endpoints.docker.Host}}' prod")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names of contexts (default: the one that swarmctl uses)") var contexts: [String] = []
    @Option(name: .shortAndLong, help: "Output format: json or a Go template") var format: String?

    func run() throws {
        let store = ContextCommand.store
        let choice = try connection.choice(ContextCommand.environment)
        let objects = try (contexts.isEmpty ? [choice.contextName] : contexts).map { name -> JSONValue in
            let context = try store.context(name)
            var host = context.host
            if context == .local, case .address(let address, _) = choice { host = address }
            let files = try store.tlsFiles(of: context).keys.sorted().map(JSONValue.string)
            let (meta, tls) = context == .local ? ("", "") : try store.folders(of: name)
            let endpoint: [String: JSONValue] = [
                "Host": .string(host), "SkipTLSVerify": .bool(context.skipsVerification),
            ]
            return .object([
                "Name": .string(name),
                "Metadata": .object(["Description": .string(context.Metadata?.Description ?? "")]),
                "Endpoints": .object(["docker": .object(endpoint)]),
                "TLSMaterial": .object(files.isEmpty ? [:] : ["docker": .array(files)]),
                "Storage": .object(["MetadataPath": .string(meta), "TLSPath": .string(tls)]),
            ])
        }
        try Inspection.print(objects, format: format)
    }
}

struct ContextUse: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "use", abstract: "Set the current context of swarmctl",
        discussion: """
            Docker's current context stays as it is.

            EXAMPLES
              swarmctl context use prod
              swarmctl context use default    # this machine again
            """)

    @Argument(help: "Name of the context") var name: String

    func run() throws {
        let store = ContextCommand.store
        try store.choose(try store.context(name).Name)
        Console.line(name)
        let choice = DaemonChoice(host: nil, context: name, environment: ContextCommand.environment) { nil }
        if name != StoredContext.local.Name, let warning = choice.warning(overriding: name) { Console.error(warning) }
    }
}

struct ContextShow: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "show", abstract: "Print the name of the context that swarmctl uses",
        discussion: "EXAMPLE: swarmctl context show")

    @OptionGroup var connection: ConnectionOptions

    func run() throws { Console.line(try connection.choice(ContextCommand.environment).contextName) }
}

struct ContextRemove: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove contexts, also for docker",
        discussion: "EXAMPLE: swarmctl context rm prod")

    @Argument(help: "Names of contexts") var contexts: [String]
    @Flag(name: .shortAndLong, help: "Also remove the current context of swarmctl or docker") var force = false

    func run() throws {
        var faults: [String] = []
        for name in contexts {
            do {
                try remove(name, from: ContextCommand.store)
                Console.line(name)
            } catch let failure as CommandFailure { faults.append(failure.message) }
        }
        guard faults.isEmpty else { throw CommandFailure(faults.joined(separator: "\n")) }
    }

    private func remove(_ name: String, from store: ContextStore) throws {
        guard name != StoredContext.local.Name else { throw CommandFailure("the default context cannot be removed") }
        // The content is not read, so that a damaged context can be removed.
        guard File.exists(try store.folders(of: name).meta) else { throw ContextStore.missing(name) }
        let (isOwn, isDockers) = (try store.chosen() == name, store.chosenByDocker == name)
        if isOwn || isDockers, !force {
            let program = isOwn ? "swarmctl" : "docker"
            throw CommandFailure(
                "\"\(name)\" is the current context of \(program): run `\(program) context use default` first, or add "
                    + "--force")
        }
        try store.remove(name)
        if isOwn { try store.choose(StoredContext.local.Name) }
        if isDockers { Console.error("WARNING: docker used this context: run `docker context use default`") }
    }
}
