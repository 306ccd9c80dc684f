import ArgumentParser
import ClusterModel
import SwarmClient

/// The options of a service's first route, which is stored in its labels.
struct HTTPOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp("Serve this host through the reverse proxy of every node; repeatable", valueName: "host"))
    var http: [String] = []
    @Option(
        help: ArgumentHelp(
            "The container's port for requests (default: the one that its image exposes)", valueName: "port"))
    var httpPort: String?
    @Option(help: ArgumentHelp("Serve only the paths below this one, such as /api", valueName: "path"))
    var httpPath: String?
    @Flag(help: "Remove all routes") var noHttp = false

    /// `--http` replaces the hosts, and keeps the route's other settings.
    func applied(to current: [String: String]?) throws -> [String: String]? {
        var given: [String: String] = [:]
        if !http.isEmpty { given[HTTPRoute.label] = http.joined(separator: ",") }
        given[HTTPRoute.label(.port)] = httpPort
        given[HTTPRoute.label(.path)] = httpPath
        if noHttp {
            guard given.isEmpty else { throw CommandFailure("--no-http cannot be used with other --http options") }
            return current?.filter { !HTTPRoute.isLabel($0.key) }
        }
        return given.isEmpty ? current : (current ?? [:]).merging(given) { $1 }
    }
}
