import ArgumentParser
import ClusterModel
import CommandSupport
import Compose
import DockerSchema
import Dockerfile
import FoundationEssentials
import StackClient
import SwarmClient

/// The inputs of a build other than the Dockerfile.
struct BuildContentOptions: ParsableArguments {
    @Option(help: "Set a build argument (ARG): NAME=VALUE, or NAME for its value in the environment; repeatable")
    var buildArg: [String] = []
    @Option(
        help: "Additional context: NAME= and a folder, URL, docker-image://IMAGE or oci-layout://FOLDER; repeatable")
    var buildContext: [String] = []
    @Option(help: "Add a label to the image: NAME=VALUE; repeatable") var label: [String] = []
    @Option(help: "Stage to build (default: the last one)") var target: String?
    @Option(help: "Platform of the image; only the node's own is supported") var platform: String?
    @Option(help: "Network of RUN commands: default, none or host", completion: .list(["default", "none", "host"]))
    var network = "default"
    @Flag(help: "Do not use the build cache") var noCache = false
    @Option(help: "Do not use the build cache for this stage; repeatable") var noCacheFilter: [String] = []
    @Option(help: "Grant security.insecure, so that RUN --security=insecure is privileged") var allow: [String] = []
    @Flag(help: "Always pull the images in FROM, even if the node has them") var pull = false
    @Option(help: "Reuse layers of an image or of a cache in a registry: NAME or type=registry,ref=NAME; repeatable")
    var cacheFrom: [String] = []
    @Option(help: "Store the cache in a registry: type=registry,ref=NAME[,mode=max][,ignore-error=true]; repeatable")
    var cacheTo: [String] = []
    @Option(help: "Secret for RUN commands, not stored in the image: id=ID,src=FILE or id=ID,env=NAME; repeatable")
    var secret: [String] = []
    @Option(help: "SSH agent for RUN commands: default, ID=SOCKET or ID=KEYFILE; repeatable") var ssh: [String] = []
    @Option(help: "Add a host name for RUN commands: NAME:ADDRESS; repeatable") var addHost: [String] = []
    @Option(help: "Size of /dev/shm for RUN commands, such as 128m (default: 64m)") var shmSize: String?
    @Option(help: "Resource limit of RUN commands: NAME=SOFT[:HARD]; repeatable") var ulimit: [String] = []

    func options() throws -> BuildOptions {
        let environment = ProcessInfo.processInfo.environment
        var options = BuildOptions()
        for text in buildArg {
            let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            if let value = parts.count > 1 ? parts[1] : environment[parts[0]] { options.arguments[parts[0]] = value }
        }
        // Docker's clients also pass this variable as a build argument.
        if let time = environment["SOURCE_DATE_EPOCH"], options.arguments["SOURCE_DATE_EPOCH"] == nil {
            options.arguments["SOURCE_DATE_EPOCH"] = time
        }
        options.labels = try FlagValue.pairs(label)
        options.target = target ?? ""
        options.platform = platform ?? ""
        options.ignoresCache = noCache
        options.uncachedStages = noCacheFilter.flatMap { $0.split(separator: ",").map(String.init) }
        if let unknown = allow.first(where: { $0 != "security.insecure" }) {
            throw CommandFailure("--allow \(unknown): only security.insecure is known; for a network, use --network")
        }
        options.allowsInsecure = !allow.isEmpty
        options.pulls = pull
        for text in cacheFrom { options.cacheSources += try CacheLocation.read(text) }
        for text in cacheTo { options.cacheTargets += try CacheLocation.read(text, isTarget: true) }
        guard let network = RunInstruction.Network(rawValue: network == "bridge" ? "default" : network) else {
            throw CommandFailure("--network \(network): not one of default, none, host")
        }
        options.network = network
        return options
    }

    /// Parses `id=npm,src=.npmrc`. Without `src` or `env`, the ID names an environment variable, or else a file.
    func secrets() throws -> [String: [UInt8]] {
        let environment = ProcessInfo.processInfo.environment
        var secrets: [String: [UInt8]] = [:]
        for text in secret {
            var fields: [String: String] = [:]
            for (key, value) in try FlagValue.fields(text) { fields[key == "source" ? "src" : key] = value }
            guard let id = fields["id"], !id.isEmpty else { throw CommandFailure("--secret \(text): id=ID is missing") }
            if let unknown = fields.keys.sorted().first(where: { !["id", "src", "env", "type"].contains($0) }) {
                throw CommandFailure("--secret \(text): unknown key \"\(unknown)\"; use id, src, env or type")
            }
            let isVariable = fields["type"] == "env" || fields["env"] != nil
            let variable = fields["env"] ?? (isVariable ? fields["src"] ?? id : fields["src"] == nil ? id : nil)
            if let variable, let value = environment[variable] {
                secrets[id] = Array(value.utf8)
                continue
            }
            guard !isVariable else {
                throw CommandFailure("--secret \(text): the variable \(variable ?? "") is not set")
            }
            let path = fields["src"] ?? id
            let bytes: [UInt8]
            do {
                bytes = try InputFile.bytes(path, limit: ModelLimits.secretBytes)
            } catch .isLarger(let limit) {
                throw CommandFailure("--secret \(text): \(path) has more than \(limit) bytes")
            } catch { throw CommandFailure("--secret \(text): cannot read \(path): \(error)") }
            secrets[id] = bytes
        }
        return secrets
    }

    /// Returns the socket paths of the SSH agents by ID.
    func agents(_ engine: EngineClient) throws -> [String: String] {
        var agents: [String: String] = [:]
        for text in ssh {
            let parts = text.split(separator: "=", maxSplits: 1).map(String.init)
            do {
                agents[parts.first ?? "default"] = try BuildAgent.socket(for: parts.count > 1 ? parts[1] : "", engine)
            } catch let failure as CommandFailure { throw CommandFailure("--ssh \(text): \(failure.message)") }
        }
        return agents
    }

    /// Parses `nofile=1024:2048`.
    static func ulimit(_ text: String) throws -> Docker.Ulimit {
        guard let limit = Docker.Ulimit(parsing: text) else {
            throw CommandFailure("--ulimit \(text) is not NAME=SOFT[:HARD], such as nofile=1024:2048")
        }
        return limit
    }
}
