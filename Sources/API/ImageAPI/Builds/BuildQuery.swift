import DockerSchema
import Dockerfile
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import Primitives

extension BuildOrder {
    /// Parses the query of `POST /build`.
    static func read(_ exchange: Exchange, hasSession: Bool = false) throws -> BuildOrder {
        let query = exchange.query
        let outputs = hasSession ? [] : ["outputs"]
        for name in outputs + ["cgroupparent"] where !["", "[]", "null"].contains(query[name] ?? "") {
            throw Failure(.unimplemented, "\(name) is not supported: use \(Remedy.exportBuild)")
        }
        if query.flag("squash") { throw Failure(.unimplemented, "squash is not supported: use several stages") }
        var options = BuildOptions()
        options.dockerfile = query["dockerfile"] ?? options.dockerfile
        options.arguments = try texts(query, "buildargs")
        options.labels = try texts(query, "labels")
        options.names = query.all("t").filter { !$0.isEmpty }
        options.target = query["target"] ?? ""
        options.platform = query["platform"] ?? ""
        options.uncachedStages = query.all("nocachefilter")
        options.ignoresCache = query.flag("nocache") && options.uncachedStages.isEmpty
        options.allowsInsecure = query.flag("insecure")
        options.pulls = query.flag("pull")
        var ownNetwork: String?
        switch query["networkmode"] ?? "default" {
        case "", "default", "bridge": options.network = .standard
        case "none": options.network = .none
        case "host": options.network = .host
        case let other where other.hasPrefix("container:"):
            throw Failure(.unimplemented, "networkmode: a build cannot share the network of \(other); name a network")
        case let other: ownNetwork = other
        }
        options.cacheSources = try places(query, "cachefrom", isTarget: false)
        options.cacheTargets = try places(query, "cacheto", isTarget: true)
        var order = BuildOrder(options: options)
        order.remote = query["remote"]
        order.isForDeployment = query.flag("deployment")
        order.stack = query["stack"]
        order.hiddenArguments = (query["hiddenargs"] ?? "").split(separator: ",").map(String.init)
        order.host = try limits(query)
        order.host.NetworkMode = ownNetwork
        order.accounts = try accounts(exchange)
        order.hasPreface = exchange.request.headers[.contentType] == Docker.BuildPreface.contentType
        return order
    }

    /// Whether the client has a BuildKit session and displays BuildKit's messages. A build with the context in the
    /// request body is an ordinary build, whatever its `version`.
    static func hasSession(_ query: Query) -> Bool {
        guard query["version"] == "2" else { return false }
        // A context from standard input arrives in a separate request.
        if query["buildid"]?.hasPrefix("upload-request:") == true { return true }
        return query["remote"] != nil && query["session"] != nil
    }

    /// An exporter for the result of a session build.
    private struct Output: Codable {
        var type: String?
        var attributes: [String: String]?

        private enum CodingKeys: String, CodingKey {
            case type = "Type"
            case attributes = "Attrs"
        }
    }

    /// - Throws: ``Failure`` if the context is not available through the session.
    static func readSession(_ exchange: Exchange) throws -> SessionBuild {
        let query = exchange.query
        var order = try read(exchange, hasSession: true)
        switch order.remote {
        case "client-session": order.remote = nil
        case nil, "upload-request":
            throw Failure(.unimplemented, "an archive on standard input needs DOCKER_BUILDKIT=0, or buildx")
        default: break
        }
        var build = SessionBuild(id: query["buildid"] ?? "", session: query["session"] ?? "", order: order)
        if let text = query["outputs"], let output = try DockerJSON.decode([Output]?.self, from: text.utf8)?.first {
            build.output = output.type == "cacheonly" ? "" : output.type ?? ""
            build.outputOptions = output.attributes ?? [:]
        }
        let names = [build.outputOptions["name"] ?? ""] + order.options.names
        build.outputOptions["name"] = names.filter { !$0.isEmpty }.joined(separator: ",")
        return build
    }

    /// Parses cache locations: a JSON list of strings in the format of `--cache-from` and `--cache-to`.
    private static func places(_ query: Query, _ name: String, isTarget: Bool) throws(Failure) -> [CacheLocation] {
        guard let text = query[name] else { return [] }
        let texts: [String]
        do throws(Failure) {
            texts = try DockerJSON.decode([String]?.self, from: text.utf8) ?? []
        } catch { throw Failure(error.code, "\(name): \(error.message)") }
        var places: [CacheLocation] = []
        for text in texts { places += try CacheLocation.read(text, isTarget: isTarget) }
        return places
    }

    /// Parses a JSON object of strings. Null values are ignored.
    private static func texts(_ query: Query, _ name: String) throws(Failure) -> [String: String] {
        guard let text = query[name] else { return [:] }
        let json: JSONValue
        do throws(Failure) {
            json = try DockerJSON.decode(JSONValue.self, from: text.utf8)
        } catch { throw Failure(error.code, "\(name): \(error.message)") }
        if json == .null { return [:] }
        guard case .object(let members) = json else { throw Failure(.invalidArgument, "\(name): not a JSON object") }
        var texts: [String: String] = [:]
        for (key, value) in members {
            switch value {
            case .string(let text): texts[key] = text
            case .null: break
            default: throw Failure(.invalidArgument, "\(name).\(key): not a string")
            }
        }
        return texts
    }

    private static func limits(_ query: Query) throws(Failure) -> Docker.HostConfig {
        var host = Docker.HostConfig()
        func number(_ name: String) throws(Failure) -> Int64? {
            guard let text = query[name] else { return nil }
            guard let number = Int64(text) else {
                throw Failure(.invalidArgument, "\(name): \"\(text)\" is not a number")
            }
            return number == 0 ? nil : number
        }
        host.Memory = try number("memory")
        host.MemorySwap = try number("memswap")
        host.CpuShares = try number("cpushares")
        host.CpuPeriod = try number("cpuperiod")
        host.CpuQuota = try number("cpuquota")
        host.ShmSize = try number("shmsize")
        host.CpusetCpus = query["cpusetcpus"]
        host.CpusetMems = query["cpusetmems"]
        if let text = query["ulimits"] {
            host.Ulimits = try DockerJSON.decode([Docker.Ulimit]?.self, from: text.utf8)
        }
        // Either one parameter per host, or a comma-separated list.
        let hosts = query.all("extrahosts").flatMap { $0.split(separator: ",").map(String.init) }
        if !hosts.isEmpty { host.ExtraHosts = hosts }
        return host
    }

    /// Reads the credentials by registry. Clients send all that they have, because only the Dockerfile determines which
    /// are needed.
    private static func accounts(_ exchange: Exchange) throws(Failure) -> [String: APICredentials] {
        let known = try exchange.object([String: Docker.AuthConfig].self, inHeader: "X-Registry-Config")
        return known?.mapValues { APICredentials($0) } ?? [:]
    }
}
