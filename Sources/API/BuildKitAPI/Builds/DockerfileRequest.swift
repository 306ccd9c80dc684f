import DockerSchema
import Dockerfile
import EnginePorts
import Primitives
import SwiftProtobuf

/// A request to BuildKit's `dockerfile.v0` frontend, parsed from its attributes.
struct DockerfileRequest {
    /// The source of a build context.
    enum Place: Hashable {
        /// A directory on the client, by its name in the session.
        case folder(String)
        /// An archive on the client's standard input.
        case upload(String)
        /// A git repository or a URL.
        case remote(String)
        /// `docker-image://…`
        case image(String)
        /// The result of another build, by its name among the request's inputs.
        case result(String)
    }

    var options = BuildOptions()
    var host = Docker.HostConfig()
    var context = Place.folder("context")
    /// The client directory that holds the Dockerfile; nil if it is in a context that is not a client directory.
    var dockerfileFolder: String? = "dockerfile"
    /// `--build-context`
    var contexts: [String: Place] = [:]
    /// Session ids by directory name, for directories that another session of the client serves.
    var sessions: [String: String] = [:]

    static let otherDefinition = Failure(
        .unimplemented, "only Dockerfiles are built here, no other definitions")

    /// - Throws: ``Failure`` for a frontend that reads anything but Dockerfiles.
    static func check(_ frontend: String, _ attributes: [String: String]) throws(Failure) {
        switch frontend {
        case "dockerfile.v0": return
        case "": throw otherDefinition
        case "gateway.v0":
            // The client names a frontend image, as with BUILDKIT_SYNTAX. The standard Dockerfile frontend is accepted,
            // and the built-in one runs in its place.
            let source = attributes["source"] ?? ""
            let name = (source.split(separator: "/").last ?? "").prefix { $0 != ":" && $0 != "@" }
            guard !["dockerfile", "dockerfile-upstream"].contains(name) else { return }
            throw Failure(.unimplemented, "the frontend \(source) is not supported: only Dockerfiles are built here")
        default:
            throw Failure(.unimplemented, "the frontend \(frontend) is not supported: only Dockerfiles are built here")
        }
    }

    /// Prefixes of informational attributes, which do not affect the result.
    private static let notes = ["vcs:", "frontend.caps", "cmdline", "input-metadata:", "sharedkey:"]

    init(_ attributes: [String: String], cache: BuildKitCacheOptions) throws(Failure) {
        var forcedDockerfile: String?
        for (key, value) in attributes.sorted(by: { $0.key < $1.key }) {
            if key == "dockerfilekey" { forcedDockerfile = value }
            try take(key, value)
        }
        if let forcedDockerfile {
            dockerfileFolder = forcedDockerfile
        } else if context != .folder("context") {
            dockerfileFolder = nil
        }
        for entry in cache.imports { add(try DockerfileRequest.places(entry, isTarget: false)) }
        for entry in cache.exports { options.cacheTargets += try DockerfileRequest.places(entry, isTarget: true) }
    }

    /// For a session build, whose options come from the query instead of attributes.
    init(_ order: BuildOrder) {
        options = order.options
        host = order.host
        guard let remote = order.remote else { return }
        context = .remote(remote)
        dockerfileFolder = nil
    }

    /// Sets a main context that was given as an LLB definition. The Dockerfile is read from it unless the client
    /// supplies one.
    mutating func takeContext(_ address: String, _ attributes: [String: String]) {
        context = .remote(address)
        dockerfileFolder = attributes["dockerfilekey"]
    }

    private mutating func take(_ key: String, _ value: String) throws(Failure) {
        let parts = key.split(separator: ":", maxSplits: 1).map(String.init)
        let name = parts.count > 1 ? parts[1] : ""
        switch parts[0] {
        case "build-arg": options.arguments[name] = value
        case "label": options.labels[name] = value
        case "context" where name.isEmpty: context = try DockerfileRequest.context(value)
        case "context": contexts[name] = try DockerfileRequest.place(value, name)
        case "local-sessionid": sessions[name] = value
        case "filename": options.dockerfile = value
        case "target": options.target = value
        case "platform": options.platform = value
        case "hostname": options.arguments["BUILDKIT_SANDBOX_HOSTNAME"] = value
        case "image-resolve-mode": options.pulls = value == "pull"
        case "no-cache":
            options.uncachedStages = value.split(separator: ",").map(String.init)
            options.ignoresCache = value.isEmpty
        case "force-network-mode":
            switch value {
            case "", "sandbox", "default": break
            case "none": options.network = .none
            case "host": options.network = .host
            default: throw Failure(.unimplemented, "the network mode \"\(value)\" is not one of default, none, host")
            }
        case "add-hosts": host.ExtraHosts = DockerfileRequest.hosts(value)
        case "cache-from":
            add(try CacheLocation.read(value))
        case "cache-imports":
            for entry in try DockerJSON.decode([CacheImport]?.self, from: value.utf8) ?? [] {
                add(
                    try DockerfileRequest.places(
                        .with { ($0.type, $0.attributes) = (entry.type ?? "", entry.attributes ?? [:]) },
                        isTarget: false))
            }
        case "requestid":
            // Clients match on the beginning of this message, and then try another frontend.
            throw Failure(
                .unimplemented, "unsupported request \(value): \(Remedy.checkDockerfile) finds mistakes in Dockerfiles")
        case "multi-platform" where ["", "false", "0"].contains(value): break
        case "contextkey", "dockerfilekey", "source": break
        default:
            if try takeLimit(key, value) { return }
            guard DockerfileRequest.notes.contains(where: key.hasPrefix) else {
                throw Failure(.unimplemented, "the build option \(key) is not supported")
            }
        }
    }

    /// Parses `--resource`, `--shm-size` and `--ulimit`, which apply to the containers of `RUN` commands.
    ///
    /// - Returns: false if `key` is not a resource limit.
    private mutating func takeLimit(_ key: String, _ value: String) throws(Failure) -> Bool {
        switch key {
        case "memory": host.Memory = try DockerfileRequest.limit(value, key)
        case "memswap": host.MemorySwap = try DockerfileRequest.limit(value, key)
        case "cpushares": host.CpuShares = try DockerfileRequest.limit(value, key)
        case "cpuperiod": host.CpuPeriod = try DockerfileRequest.limit(value, key)
        case "cpuquota": host.CpuQuota = try DockerfileRequest.limit(value, key)
        case "cpusetcpus": host.CpusetCpus = value
        case "cpusetmems": host.CpusetMems = value
        case "shm-size": host.ShmSize = try DockerfileRequest.limit(value, key)
        case "ulimit": host.Ulimits = try DockerfileRequest.ulimits(value)
        default: return false
        }
        return true
    }

    /// Skips duplicates: clients name each source twice, in the frontend attributes and in `Control.Solve`.
    private mutating func add(_ sources: [CacheLocation]) {
        for source in sources where !options.cacheSources.contains(source) { options.cacheSources.append(source) }
    }

    // MARK: Values

    private static func context(_ address: String) throws(Failure) -> Place {
        let scheme = "http://buildkit-session/"
        return address.hasPrefix(scheme) ? .upload(String(address.dropFirst(scheme.count))) : .remote(address)
    }

    private static func place(_ address: String, _ name: String) throws(Failure) -> Place {
        let (local, image) = ("local:", "docker-image://")
        if address.hasPrefix(local) { return .folder(String(address.dropFirst(local.count))) }
        if address.hasPrefix(image) { return .image(String(address.dropFirst(image.count))) }
        if address.hasPrefix("input:") { return .result(String(address.dropFirst("input:".count))) }
        guard !["target:", "oci-layout:"].contains(where: address.hasPrefix) else {
            throw Failure(
                .unimplemented,
                "the context \(name) is \(address): only folders, images, git repositories and URLs are supported")
        }
        return .remote(address)
    }

    /// Parses a limit; nil for 0, which means unlimited.
    private static func limit(_ text: String, _ name: String) throws(Failure) -> Int64? {
        guard let number = Int64(text) else {
            throw Failure(.invalidArgument, "\(name): \"\(text)\" is not a number")
        }
        return number == 0 ? nil : number
    }

    /// Converts `name=10.0.0.1,other=::1` to Docker's format, `name:10.0.0.1`.
    private static func hosts(_ text: String) -> [String] {
        text.split(separator: ",").map { entry in
            let parts = entry.split(separator: "=", maxSplits: 1)
            return parts.joined(separator: ":")
        }
    }

    /// Parses a list such as `nofile=1024:2048,nproc=64`.
    private static func ulimits(_ text: String) throws(Failure) -> [Docker.Ulimit] {
        var limits: [Docker.Ulimit] = []
        for entry in text.split(separator: ",") {
            guard let limit = Docker.Ulimit(parsing: String(entry)) else {
                throw Failure(.invalidArgument, "the ulimit \"\(entry)\" is not NAME=SOFT[:HARD]")
            }
            limits.append(limit)
        }
        return limits
    }

    private struct CacheImport: Codable {
        var type: String?
        var attributes: [String: String]?

        private enum CodingKeys: String, CodingKey {
            case type = "Type"
            case attributes = "Attrs"
        }
    }

    private static func places(_ entry: BuildKitCacheEntry, isTarget: Bool) throws(Failure) -> [CacheLocation] {
        let fields = entry.attributes.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
        return try CacheLocation.read((["type=\(entry.type)"] + fields).joined(separator: ","), isTarget: isTarget)
    }
}
