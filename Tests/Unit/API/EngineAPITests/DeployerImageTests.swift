import ClusterModel
import ClusterState
import EngineFakes
import Testing

/// Images that only the manager has when a deployer creates a service.
@Suite struct DeployerImageTests {
    private static let first = "sha256:" + String(repeating: "3", count: 64)
    private static let second = "sha256:" + String(repeating: "4", count: 64)

    @Test(arguments: [(TwoTeams.Role.deployer, "base", false), (.deployer, "shop/app", true), (.admin, "base", true)])
    func `A service replaces the cluster's image only for a caller who may push it`(
        role: TwoTeams.Role, repository: String, replaces: Bool
    ) async throws {
        try await TwoTeams.serve { teams in
            let name = repository + ":1"
            await teams.images.addBuilt(name, digest: Self.first)
            #expect(try await teams.create("shop_a", of: name, by: role).hasPrefix("HTTP/1.1 201"))
            #expect(try await teams.cluster.tables().cluster?.image(named: name)?.digest == Self.first)
            await teams.images.addBuilt(name, digest: Self.second)
            #expect(try await teams.create("shop_b", of: name, by: role).hasPrefix("HTTP/1.1 201"))
            let (tables, expected) = (try await teams.cluster.tables(), replaces ? Self.second : Self.first)
            #expect(tables.cluster?.image(named: name)?.digest == expected)
            #expect(tables.service(named: "shop_b")?.spec.task.container.image == "\(name)@\(expected)")
        }
    }

    @Test func `The digest of the manager's copy does not replace a shared image either`() async throws {
        try await TwoTeams.serve { teams in
            await teams.images.addBuilt("base:1", digest: Self.first)
            _ = try await teams.create("shop_a", of: "base:1", by: .admin)
            await teams.images.addBuilt("base:1", digest: Self.second)
            let answer = try await teams.create("shop_b", of: "base:1@" + Self.second, by: .deployer)
            #expect(answer.contains("only an administrator replaces"), "\(answer)")
            #expect(try await teams.cluster.tables().cluster?.image(named: "base:1")?.digest == Self.first)
        }
    }

    @Test func `A service does not push a name that another stack takes from a registry`() async throws {
        try await TwoTeams.serve { teams in
            let plain = #"{"Name":"other","TaskTemplate":{"ContainerSpec":{"Image":"shop/tool:1"}}}"#
            #expect(try await teams.status(.admin, "POST /services/create", plain) == 201)
            await teams.images.addBuilt("shop/tool:1", digest: Self.first)
            let answer = try await teams.create("shop_a", of: "shop/tool:1", by: .deployer)
            #expect(answer.contains("other stacks take"), "\(answer)")
            #expect(try await teams.cluster.tables().cluster?.hasImages(of: "shop/tool") == false)
        }
    }
}

extension TwoTeams {
    fileprivate func create(_ name: String, of image: String, by role: Role) async throws -> String {
        let body = """
            {"Name":"\(name)","Labels":{"com.docker.stack.namespace":"shop"},
            "TaskTemplate":{"ContainerSpec":{"Image":"\(image)"}}}
            """
        return try await text(role, "POST /services/create?resolveImage=1", body)
    }
}
