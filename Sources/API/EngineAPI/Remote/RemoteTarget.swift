import ContainerAPI
import DockerSchema
import EngineCore
import EnginePorts
import MonitorAPI
import NIOHTTP1
import NodeAPI

/// A request about one container, exec, node or build, which may have to be forwarded to another node.
struct RemoteTarget: Sendable {
    enum Subject: Hashable, Sendable {
        case container(String)
        case exec(String)
        case node(String)
        /// The manager that the parameter `node` names for a build, or for the push or inspection of its image.
        case builder(String)
    }

    let subject: Subject
    let createsExec: Bool
    /// The path segments, still percent-encoded.
    private let segments: [Substring]
    private var query: Substring
    private let index: Int

    /// nil unless the request is about one container, exec, node or build.
    init?(_ head: HTTPRequestHead) {
        let parts = head.uri.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        let segments = (parts.first ?? "").split(separator: "/")
        let first = segments.first?.hasPrefix("v1.") == true ? 1 : 0
        guard segments.count > first + 1 || segments.dropFirst(first) == ["build"] else { return nil }
        let name = segments.dropFirst(first + 1).first.flatMap { PercentCoding.decode($0, plusIsSpace: false) } ?? ""
        switch segments[first] {
        case "build", "images":
            guard let node = (try? RequestTarget(head.uri))?.builder else { return nil }
            subject = .builder(node)
        case "containers" where !["create", "json", "prune"].contains(name): subject = .container(name)
        case "exec": subject = .exec(name)
        case "nodes" where NodeObjectRoute.covers(segments[(first + 2)...]): subject = .node(name)
        case "nodes" where segments.dropFirst(first + 2).first == "files": subject = .node(name)
        case "nodes" where OwnNodeRoute.Subject(path: segments[(first + 2)...]) != nil: subject = .node(name)
        default: return nil
        }
        createsExec = segments[first] == "containers" && segments.last == "exec" && segments.count == first + 3
        self.segments = segments
        query = parts.count > 1 ? "?" + parts[1] : ""
        index = first + 1
    }

    var isForBuilder: Bool { if case .builder = subject { true } else { false } }

    /// The path after the container's name, such as `logs`.
    var action: String { segments.dropFirst(index + 1).joined(separator: "/") }

    /// The request's target with another name for its container.
    func uri(naming container: String) -> String {
        var segments = segments
        segments[index] = Substring(container)
        return "/\(segments.joined(separator: "/"))\(query)"
    }

    /// Makes an inspection list the ports of a task's service too, as Compose's container would have them.
    mutating func askForServicePorts() {
        if action == "json" { query += (query.isEmpty ? "?" : "&") + "service-ports=1" }
    }

    /// The id of the exec that the request starts.
    var startedExec: String? {
        guard case .exec(let id) = subject, segments.dropFirst(index + 1) == ["start"] else { return nil }
        return id
    }

    /// Set if the request attaches to a container, or waits for it.
    var watcherRole: ContainerWatchers.Role? {
        guard case .container = subject else { return nil }
        switch segments.dropFirst(index + 1).first ?? "" {
        case "attach": return .attached
        case "wait": return .waiting
        default: return nil
        }
    }

    /// The request head for the other node, with the container's name replaced by its id.
    ///
    /// - Parameter caller: the text of a ``ForwardedCaller``.
    func head(of head: HTTPRequestHead, at place: ContainerPlace, caller: String? = nil) -> String {
        var segments = segments
        if case .container = subject, let id = place.containerID { segments[index] = Substring(id) }
        // Cap the API version: the other node may run an older release.
        let version = segments.first.flatMap { $0.hasPrefix("v1.") ? APIVersion(String($0.dropFirst())) : nil }
        if let version, version > Docker.commonAPIVersion { segments[0] = "v\(Docker.commonAPIVersion)" }
        var text = "\(head.method.rawValue) /\(segments.joined(separator: "/"))\(query) HTTP/1.1\r\n"
        let isUpgrade = head.headers.contains(name: "Upgrade")
        var headers = head.headers
        headers.remove(name: ForwardedCaller.header)
        if let caller { text += "\(ForwardedCaller.header): \(caller)\r\n" }
        for (name, value) in headers where isUpgrade || name.lowercased() != "connection" {
            text += "\(name): \(value)\r\n"
        }
        if !isUpgrade { text += "Connection: close\r\n" }
        return text + "\r\n"
    }
}

extension RequestTarget {
    /// Whether a manager may send this request to another node: it concerns one existing container, an exec, a build,
    /// or the node itself.
    var isForManagers: Bool {
        switch path.first {
        case "containers":
            switch path.count {
            case 2: !["create", "json", "prune"].contains(path[1])
            case 3: true
            default: path.count == 4 && path[2...] == ["attach", "ws"]
            }
        case "exec": path.count == 3
        case "nodes" where NodeObjectRoute.covers(path.dropFirst(2)): true
        case "nodes" where path.dropFirst(2).first == "files": true
        case "nodes": path.count > 2 && OwnNodeRoute.Subject(path: path[2...]) != nil
        default: builder != nil
        }
    }

    /// The ID of the manager that is to run this build, or to push or inspect this image.
    var builder: String? {
        let isOfImage = path.count > 2 && path[0] == "images" && ["push", "json"].contains(path.last)
        return isOfImage || path == ["build"] ? query["node"] : nil
    }
}
