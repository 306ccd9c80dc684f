import Access
import AccessSchema
import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import Primitives
import Testing

@Suite struct AuditLogTests {
    private static let exec = #"{"Cmd":["psql","--password=hunter2"],"Env":["KEY=hunter2"]}"#

    private static func config(_ name: String) -> String {
        #"{"Name":"\#(name)","Data":"aHVudGVyMg==","Labels":{"com.docker.stack.namespace":"shop"}}"#
    }

    private func withUser(_ body: @Sendable (TwoTeams) async throws -> Void) async throws {
        try await TwoTeams.serve { teams in
            let user = User(id: UserID(value: 9), name: "ann")
            _ = try await teams.cluster.propose(Transaction([.create(.user(user))], time: teams.cluster.now()))
            try await body(teams)
        }
    }

    @Test func `A cluster without users records nothing, and names no authors`() async throws {
        try await TwoTeams.serve { teams in
            #expect(try await teams.status(.admin, "POST /configs/create", Self.config("shop_new")) == 201)
            #expect(try await teams.status(.admin, "POST /containers/box/exec", Self.exec) == 201)
            #expect(try await teams.status(.observer, "POST /swarm/leave") == 403)
            try await teams.scale(.admin, to: 2)
            let log: AccessJSON.AuditLog = try await teams.read(.admin, "/audit")
            #expect(log == AccessJSON.AuditLog(IsKept: false, Entries: []))
            #expect(try await teams.authors("/services/shop_web/revisions") == [nil, nil])
        }
    }

    @Test func `A change and its record share a transaction`() async throws {
        try await withUser { teams async throws in
            #expect(try await teams.status(.admin, "POST /configs/create", Self.config("shop_a")) == 201)
            #expect(try await teams.status(.deployer, "POST /configs/create", Self.config("shop_b")) == 201)
            #expect(try await teams.status(.deployer, "POST /configs/create", Self.config("shop_b")) == 409)
            let tables = try await teams.cluster.tables()
            let records = tables.auditRecords { _ in true }
            #expect(
                records.map { "\($0.author.name) \($0.origin) \($0.node) \($0.action)" } == [
                    "root local n1 config create", "deployer test n1 config create",
                ])
            #expect(records.map(\.meta.version) == ["shop_a", "shop_b"].map { tables.config(named: $0)?.meta.version })
        }
    }

    @Test(arguments: [TwoTeams.Role.admin, .deployer], ["box", "far"])
    func `Exec and cp are recorded once, on any node, without arguments`(role: TwoTeams.Role, box: String) async throws
    {
        try await withUser { teams async throws in
            #expect(try await teams.status(role, "POST /containers/\(box)/exec", Self.exec) == 201)
            _ = try await teams.status(role, "HEAD /containers/\(box)/archive?path=/etc")
            _ = try await teams.status(role, "GET /containers/\(box)/archive?path=/etc")
            let entries = try await teams.entries(.admin)
            #expect(
                entries.map { "\($0.Action) [\($0.Stack)] \($0.Detail)" } == [
                    "exec [shop] psql with 1 argument", "cp from [shop] /etc",
                ])
            #expect(entries.allSatisfy { $0.User == role.caller.author.name && $0.Subject.hasPrefix("shop_web.") })
        }
    }

    @Test(arguments: [(TwoTeams.Role.admin, "shop"), (.deployer, "shop"), (.stranger, "")])
    func `A build is recorded for its image's stack, if the caller deploys that`(
        role: TwoTeams.Role, stack: String
    ) async throws {
        try await withUser { teams async throws in
            _ = try await teams.status(role, "POST /build?t=shop-eu-web:2")
            #expect(try await teams.entries(.admin).filter { $0.Action == "build" }.map(\.Stack) == [stack])
        }
    }

    @Test func `Refusals are recorded, and each role reads only its stacks' entries`() async throws {
        try await withUser { teams async throws in
            #expect(try await teams.status(.stranger, "DELETE /services/shop_web") == 403)
            #expect(try await teams.status(.viewer, "POST /swarm/leave") == 403)
            #expect(
                try await teams.entries(.admin).map(\.Action) == ["DELETE /services/shop_web", "POST /swarm/leave"])
            #expect(try await teams.entries(.admin, "?user=viewer").map(\.Refusal) == ["it needs an administrator"])
            #expect(try await teams.entries(.admin, "?stack=shop").map(\.User) == ["stranger"])
            #expect(try await teams.entries(.admin, "?tail=1").map(\.User) == ["viewer"])
            #expect(try await teams.entries(.admin, "?since=2100-01-01T00:00:00Z").isEmpty)
            #expect(try await teams.entries(.deployer).map(\.Origin) == ["test"])
            #expect(try await teams.entries(.viewer).map(\.Origin) == [""])
            #expect(try await teams.entries(.stranger).isEmpty)
            #expect(try await teams.status(.stranger, "GET /audit?stack=shop") == 403)
            #expect(try await teams.status(.observer, "GET /audit") == 403)
            #expect(try await teams.status(.admin, "GET /audit?tail=-1") == 400)
        }
    }

    @Test func `A revision names who made it, not who stored it`() async throws {
        try await withUser { teams async throws in
            try await teams.scale(.admin, to: 2)
            #expect(try await teams.status(.deployer, "POST /stacks/shop/revisions") == 200)
            try await teams.scale(.admin, to: 3)
            #expect(try await teams.status(.deployer, "POST /stacks/shop/rollback?to=1") == 200)
            #expect(try await teams.authors("/stacks/shop/revisions") == ["deployer", "root", "root"])
            #expect(try await teams.authors("/services/shop_web/revisions") == ["deployer", "root", "root", nil])
        }
    }
}

extension TwoTeams {
    fileprivate func read<Value: Decodable>(_ role: Role, _ path: String) async throws -> Value {
        let answer = try await text(role, "GET \(path)")
        return try DockerJSON.decode(Value.self, from: answer.drop { $0 != "{" && $0 != "[" }.utf8)
    }

    fileprivate func entries(_ role: Role, _ query: String = "") async throws -> [AccessJSON.AuditEntry] {
        let log: AccessJSON.AuditLog = try await read(role, "/audit" + query)
        return log.Entries
    }

    fileprivate func authors(_ path: String) async throws -> [String?] {
        let revisions: [AccessJSON.Revision] = try await read(.admin, path)
        return revisions.map(\.Author)
    }

    fileprivate func scale(_ role: Role, to count: UInt64) async throws {
        var service: Docker.Service = try await read(role, "/services/shop_web")
        service.Spec.Mode?.Replicated?.Replicas = count
        let path = "POST /services/shop_web/update?version=\(service.Version.Index)"
        #expect(try await status(role, path, try DockerJSON.text(service.Spec)) == 200)
    }
}
