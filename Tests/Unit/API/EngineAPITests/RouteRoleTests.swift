import ClusterModel
import Primitives
import Testing

/// Calls each row of the table of routes and roles as each role: on a kept connection, which has a fast path, on one
/// that closes, and for containers and nodes also through the manager's forwarding.
@Suite struct RouteRoleTests {
    /// The roles that a request about `shop` is not refused to.
    enum Level: Sendable {
        case everyone, users, viewers, anyDeployer, deployer, admin

        var roles: Set<TwoTeams.Role> {
            switch self {
            case .everyone: Set(TwoTeams.Role.allCases)
            case .users: [.stranger, .viewer, .deployer, .admin]
            case .viewers: [.viewer, .observer, .deployer, .admin]
            case .anyDeployer: [.stranger, .deployer, .admin]
            case .deployer: [.deployer, .admin]
            case .admin: [.admin]
            }
        }
    }

    private static let digest = "sha256:" + String(repeating: "0", count: 64)

    static let forEveryone = [
        "GET /whoami/sessions", "DELETE /whoami/sessions/1f",
        "GET /whoami", "POST /whoami/login", "GET /sources", "GET /stacks/origins", "GET /_ping",
        "HEAD /_ping", "GET /version", "GET /info",
        "GET /plugins", "GET /events?until=1", "GET /metrics", "GET /system/neighbors",
        "GET /swarm", "GET /swarm/http", "GET /swarm/volumes", "GET /swarm/volumes/slots", "GET /nodes",
        "GET /nodes/n1", "GET /swarm/problems", "GET /swarm/outdated",
        "GET /nodes/NODE/stats?one-shot=1", "GET /nodes/NODE/curves", "GET /services", "GET /tasks", "GET /secrets",
        "GET /configs", "GET /networks", "GET /volumes", "GET /containers/json", "GET /images/json", "GET /v2/",
    ]
    static let forViewers = [
        "GET /stacks/shop/deployments", "GET /stacks/shop/maintenance", "GET /stacks/shop/variables",
        "GET /stacks/shop/source", "GET /stacks/shop/policy", "GET /services/shop_web",
        "GET /services/shop_web/revisions", "GET /stacks/shop/revisions", "GET /tasks/TASK",
        "GET /secrets/shop_key", "GET /configs/shop_conf", "GET /networks/shop_net", "GET /volumes/shop_data",
        "GET /containers/BOX/json", "GET /containers/BOX/stats?stream=0&one-shot=1",
    ]
    /// Their bodies are empty, so admission has nothing to refuse.
    static let forAnyDeployer = [
        "POST /services/create", "POST /services/placement", "POST /services/run", "POST /secrets/create",
        "POST /configs/create",
        "POST /networks/create", "GET /swarm/logs?stdout=1", "GET /swarm/repositories", "POST /auth", "POST /build",
        "POST /build/cancel", "POST /grpc", "POST /session", "POST /images/create?fromImage=postgres&tag=16",
        "GET /distribution/postgres:16/json", "GET /v2/_catalog", "POST /swarm/outdated",
    ]
    static let forDeployer = [
        "POST /stacks/shop/deployments", "POST /stacks/shop/deployments/1/cancel",
        "POST /stacks/shop/deployments/1/plan", "GET /stacks/shop/deployments/1/events",
        "POST /stacks/shop/deployments/1/retry", "GET /swarm/volumes/folders?stack=shop",
        "POST /stacks/shop/source/pause", "POST /stacks/shop/source/resume", "POST /stacks/shop/source/sync",
        "POST /stacks/shop/source/approve", "POST /stacks/shop/source/push", "POST /stacks/shop/key",
        "POST /stacks/shop/key/unwrap", "POST /stacks/shop/variables", "POST /stacks/shop/variables/values",
        "POST /stacks/shop/files/read", "DELETE /stacks/shop/files",
        "POST /stacks/shop/admission", "POST /services/shop_web/update", "DELETE /services/shop_web",
        "GET /services/shop_web/logs?stdout=1", "PUT /stacks/shop/maintenance", "DELETE /stacks/shop/maintenance",
        "POST /stacks/shop/stop", "POST /stacks/shop/start",
        "POST /services/shop_web/rebalance?dry-run=1", "POST /services/shop_web/promote",
        "POST /services/shop_web/run", "POST /services/shop_web/renew",
        "GET /tasks/TASK/logs?stdout=1",
        "GET /swarm/logs?stack=shop&stdout=1", "POST /stacks/shop/revisions", "DELETE /stacks/shop/revisions",
        "POST /stacks/shop/rollback?to=9", "POST /secrets/shop_key/update", "DELETE /secrets/shop_key",
        "POST /configs/shop_conf/update", "DELETE /configs/shop_conf", "DELETE /networks/shop_net",
        "GET /containers/BOX/logs?stdout=1", "GET /containers/BOX/top", "POST /containers/BOX/stop",
        "POST /containers/BOX/restart?t=x", "POST /containers/BOX/kill", "POST /containers/BOX/wait?condition=x",
        "POST /containers/BOX/resize", "POST /containers/BOX/exec", "POST /containers/BOX/attach",
        "GET /containers/BOX/attach/ws", "POST /containers/BOX/forward", "HEAD /containers/BOX/archive",
        "GET /containers/BOX/archive", "PUT /containers/BOX/archive", "GET /containers/BOX/changes",
        "GET /containers/BOX/binds", "POST /networks/shop_net/attachable",
        "GET /containers/BOX/export", "GET /exec/EXEC/json", "POST /exec/EXEC/resize", "POST /exec/EXEC/start",
        "GET /images/shop/web:1/json", "GET /images/shop/web:1/history", "GET /images/shop/web:1/files",
        "GET /images/shop/web:1/get", "GET /images/get?names=shop/web:1", "POST /images/shop/web:1/tag?repo=shop/two",
        "POST /images/shop/web/push?tag=1", "DELETE /images/shop/web:1", "GET /distribution/shop/web:1/json",
        "GET /distribution/shop/web:1/manifest", "POST /images/create?fromImage=shop/web&tag=1",
        "POST /build?t=shop/web:2", "POST /v2/shop/web/blobs/uploads/", "PATCH /v2/shop/web/blobs/uploads/1",
        "PUT /v2/shop/web/manifests/2", "POST /stacks/shop/update",
    ]
    static let forAdmin = [
        "GET /receivers", "POST /receivers", "POST /receivers/ops/check", "DELETE /receivers/ops",
        "GET /oidc", "POST /oidc", "DELETE /oidc", "POST /oidc/check", "DELETE /oidc/blocked/ann",
        "GET /users", "GET /users/ann", "DELETE /users/ann", "POST /users/ann/create", "POST /users/ann/update",
        "PUT /stacks/shop/source", "DELETE /stacks/shop/source", "POST /stacks/shop/policy",
        "DELETE /stacks/shop/policy", "POST /swarm/init", "POST /swarm/join", "POST /swarm/leave", "POST /swarm/update",
        "GET /swarm/unlockkey", "POST /swarm/dismissals", "DELETE /swarm/dismissals",
        "POST /swarm/restore/kit", "GET /swarm/restore/kit",
        "POST /swarm/unlock", "POST /swarm/recover", "POST /swarm/backup", "POST /swarm/restore", "GET /swarm/tokens",
        "GET /swarm/reboot", "PUT /swarm/outdated",
        "GET /swarm/network/check", "GET /swarm/volumes/drain", "GET /swarm/volumes/stops", "POST /swarm/volumes/move",
        "POST /swarm/volumes/cancel",
        "GET /stacks/shop/restore", "POST /stacks/shop/restore", "DELETE /stacks/shop/restore",
        "POST /swarm/repositories/password",
        "DELETE /swarm/volumes/folders",
        "POST /swarm/volumes/use", "POST /swarm/repositories", "DELETE /swarm/repositories",
        "GET /swarm/coverage", "POST /swarm/coverage/check", "POST /swarm/coverage/backup",
        "POST /swarm/coverage/include", "POST /swarm/coverage/exclude",
        "POST /swarm/repositories/check", "GET /swarm/backups", "POST /swarm/backups", "POST /swarm/backups/restore",
        "POST /swarm/kit/draft", "POST /swarm/kit", "DELETE /swarm/kit", "POST /swarm/kit/state",
        "POST /swarm/backups/cluster", "POST /swarm/http", "POST /swarm/http/renew", "POST /nodes/n1/update",
        "DELETE /nodes/n1", "GET /nodes/NODE/network/check", "GET /nodes/NODE/http/logs", "GET /registries",
        "POST /registries", "DELETE /registries/ghcr.io", "GET /system/df", "POST /system/stop", "POST /networks/prune",
        "POST /networks/shop_net/connect", "POST /networks/shop_net/disconnect", "POST /volumes/create",
        "DELETE /nodes/NODE/volumes/shop_data", "POST /nodes/NODE/networks/create",
        "DELETE /nodes/NODE/networks/office", "GET /stacks/shop/entry",
        "POST /volumes/prune", "DELETE /volumes/shop_data", "POST /containers/create", "POST /containers/prune",
        "DELETE /containers/BOX", "POST /containers/BOX/start", "POST /containers/BOX/pause",
        "POST /containers/BOX/unpause", "POST /containers/BOX/rename", "POST /containers/BOX/update",
        "GET /containers/BOX/top?ps_args=axe", "POST /containers/wild/exec", "GET /containers/wild/archive",
        "POST /commit?container=box", "POST /images/load", "POST /images/prune", "POST /images/create?fromSrc=-",
        "POST /images/create?fromImage=inside.test:5000/web&tag=1", "POST /images/shop/web:1/tag?repo=postgres&tag=16",
        "POST /images/postgres/push?tag=16", "POST /build/prune", "POST /build?t=postgres:16",
        "POST /build?networkmode=host", "POST /build?networkmode=bank_net",
        "POST /build?remote=http://inside.test/a.git",
        "PUT /v2/postgres/manifests/16", "DELETE /v2/shop/web/manifests/1", "DELETE /v2/shop/web/blobs/\(digest)",
    ]

    static var rows: [(String, Level)] {
        let levels: [([String], Level)] = [
            (forEveryone, .everyone), (["GET /audit"], .users), (forViewers, .viewers), (forAnyDeployer, .anyDeployer),
            (forDeployer, .deployer),
            (forAdmin, .admin),
        ]
        return levels.flatMap { requests, level in requests.map { ($0, level) } }
    }

    @Test(.serialized, arguments: rows)
    func eachRoleGetsItsRoutes(row: String, level: Level) async throws {
        try await TwoTeams.serve { teams in
            func request(_ box: String, _ exec: String, _ node: NodeID) -> String {
                row.replacing("TASK", with: teams.task).replacing("BOX", with: box).replacing("EXEC", with: exec)
                    .replacing("NODE", with: node.description)
            }
            let requests: Set = [
                request("box", teams.exec, NodeID(value: 77)), request("far", teams.farExec, TwoTeams.workerID),
            ]
            let key = row.hasSuffix("/ws") ? "Upgrade: websocket\r\nSec-WebSocket-Key: YQ==\r\n" : ""
            // The roles that are refused come first, because the others may remove the subject.
            let roles = TwoTeams.Role.allCases
            for role in roles.filter({ !level.roles.contains($0) }) + roles.filter(level.roles.contains) {
                for request in requests.sorted() {
                    for headers in [key, key + "Connection: close\r\n"] {
                        let body = row.hasSuffix("/exec") ? "{}" : ""
                        let status = try await teams.status(role, request, body, headers: headers)
                        #expect(
                            status != 0 && (status == 403) != level.roles.contains(role),
                            "\(role), \(request): \(status)")
                    }
                }
            }
        }
    }
}
