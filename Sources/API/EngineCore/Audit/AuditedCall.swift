import Access
import ClusterModel
import ClusterState
package import DockerSchema
package import EnginePorts
package import HTTPTypes
import Primitives

/// A request that the audit log records although it proposes no change: it enters a container, changes a node, or reads
/// the cluster's keys.
package struct AuditedCall: Hashable {
    package var action: String
    package var subject: String
    package var detail = ""
    package var stack: String?
    /// Whether the subject is a container, which gives the record its stack.
    var isInContainer = false
    /// The names of a build's image. The first one that belongs to a stack gives the record its stack.
    package var imageNames: [String] = []

    private static let commands: Set = ["start", "stop", "restart", "kill", "pause", "unpause", "rename", "update"]
    /// By method and path.
    private static let fixed = [
        "POST containers/prune": "container prune", "POST volumes/create": "volume create",
        "POST swarm/repositories/password": "kit password",
        "POST volumes/prune": "volume prune", "POST images/load": "image load", "POST images/prune": "image prune",
        "POST build/prune": "builder prune", "POST session": "build", "POST system/stop": "system stop",
        "GET swarm/unlockkey": "unlock-key", "GET swarm/tokens": "join-token", "POST swarm/backup": "cluster backup",
        "POST swarm/leave": "leave", "POST swarm/backups": "volume backup", "POST swarm/coverage/backup": "kit backup",
        "POST swarm/backups/restore": "volume restore", "POST swarm/backups/cluster": "cluster backup",
        "POST swarm/kit/draft": "kit create", "DELETE swarm/kit": "kit disable", "POST swarm/kit/state": "kit backup",
    ]

    /// Nil for other requests, and for the creation of an exec, whose record needs its body.
    package init?(_ method: HTTPRequest.Method, _ target: RequestTarget) {
        let (path, query) = (target.path, target.query)
        guard let kind = path.first, let last = path.last, method != .head,
            method != .get || kind == "containers" || kind == "swarm"
        else { return nil }
        if let action = Self.fixed["\(method.rawValue) \(path.joined(separator: "/"))"] {
            self.init(action, on: "")
            return
        }
        let name = path.dropFirst().joined(separator: "/")
        switch (method, kind, path.count, last) {
        case (.post, "swarm", 3, "include"), (.post, "swarm", 3, "exclude"):
            self.init("kit \(last)", on: query["name"] ?? "")
        case (.post, "containers", 2, "create"): self.init("container create", on: query["name"] ?? "")
        case (.get, "containers", 3, "archive"): self.init("cp from", in: path[1], query["path"])
        case (.put, "containers", 3, "archive"): self.init("cp to", in: path[1], query["path"])
        case (.get, "containers", 3, "export"): self.init("export", in: path[1])
        case (.post, "containers", 3, "attach"), (.get, "containers", 4, "ws"): self.init("attach", in: path[1])
        case (.post, "containers", 3, "forward"): self.init("port-forward", in: path[1], query["port"])
        case (.post, "containers", 3, _) where Self.commands.contains(last): self.init("container \(last)", in: path[1])
        case (.delete, "containers", 2, _): self.init("container remove", in: name)
        case (.post, "commit", 1, _): self.init("commit", in: query["container"] ?? "", query["repo"])
        case (.post, "build", 1, _):
            self.init("build", on: query.all("t").joined(separator: ", "))
            imageNames = query.all("t")
        case (.delete, "volumes", 2, _): self.init("volume remove", on: name)
        case (.delete, "nodes", 4, _) where ["volumes", "networks"].contains(path[2]):
            self.init("\(path[2].dropLast()) remove", on: last)
            detail = "on node \(path[1])"
        case (.post, "nodes", 4, "create") where path[2] == "networks":
            self.init("network create", on: "")
            detail = "on node \(path[1])"
        case (.delete, "images", _, _): self.init("image remove", on: name)
        case (.post, "images", _, "tag"): self.init("image tag", on: query["repo"] ?? "")
        case (.post, "networks", 3, "connect"), (.post, "networks", 3, "disconnect"):
            self.init("network \(last)", on: path[1])
        case (.post, "stacks", 3, "restore") where !query.flag("dry-run"), (.delete, "stacks", 3, "restore"):
            self.init("stack restore", on: path[1], stack: path[1])
        case (.post, "stacks", 4, "unwrap"): self.init("decrypt", on: path[1], stack: path[1])
        case (.post, "stacks", 4, "read"): self.init("stack files read", on: path[1], stack: path[1])
        case (.delete, "stacks", 3, "files"): self.init("stack files remove", on: path[1], stack: path[1])
        case (.post, "stacks", 4, "values"): self.init("stack env read", on: path[1], stack: path[1])
        default: return nil
        }
    }

    /// A request that is forwarded. An exec whose body is unreadable here is recorded without its program.
    package init?(_ method: HTTPRequest.Method, _ uri: String, execBody: [UInt8]?) {
        guard let target = try? RequestTarget(uri) else { return nil }
        guard let execBody, target.path.count > 1 else {
            self.init(method, target)
            return
        }
        let exec = try? DockerJSON.decode(Docker.ExecCreate.self, from: execBody)
        self.init(exec, in: target.path[1])
    }

    private init(_ action: String, on subject: String, stack: String? = nil) {
        (self.action, self.subject, self.stack) = (action, subject, stack)
    }

    private init(_ action: String, in container: String, _ detail: String? = nil) {
        (self.action, subject, self.detail, isInContainer) = (action, container, detail ?? "", true)
    }

    /// The detail names only the program: arguments often hold passwords.
    package init(_ exec: Docker.ExecCreate?, in container: String) {
        let words = exec?.Cmd ?? []
        var details = [String((words.first ?? "").prefix { !$0.isWhitespace && $0 != "=" })]
        if words.count > 1 {
            details[0] += words.count == 2 ? " with 1 argument" : " with \(words.count - 1) arguments"
        }
        if let user = exec?.User, !user.isEmpty { details.append("as \(user)") }
        if exec?.Privileged == true { details.append("privileged") }
        self.init("exec", in: container, details.joined(separator: ", "))
    }
}

extension EnginePart {
    /// Records a request that is allowed, before it is carried out.
    ///
    /// - Parameter place: set if the request is forwarded.
    package func record(
        _ call: AuditedCall?, among containers: any ContainerPort, forwardedTo place: ContainerPlace? = nil
    ) async {
        guard recordsCalls, var call, let tables = await cluster.appliedTables(), tables.keepsAudit else { return }
        for name in call.imageNames where call.stack == nil {
            call.stack = ImageOwnership.auditedStack(of: name, for: caller.rights, in: tables)
        }
        if call.isInContainer {
            let local = place == nil ? try? await containers.container(call.subject) : nil
            let task = place?.standing.task ?? local?.task
            (call.subject, call.stack) = (task?.name ?? local?.name ?? call.subject, task?.stack)
        }
        audit.add([AuditRecord(caller, call.action, call.subject, stack: call.stack, detail: call.detail)])
    }
}
