import ClusterModel
import ClusterState
import EngineFakes
import Testing

@Suite struct DeployerAccountTests {
    @Test(arguments: ["spec", "previous-spec"], [("shop/web:2", true), ("ghcr.io/shop/web:2", false)])
    func `A stored account does not follow a deployer's image to another registry`(
        source: String, change: (image: String, keepsAccount: Bool)
    ) async throws {
        try await TwoTeams.serve { teams in
            let version = try #require(try await teams.cluster.tables().service(named: "shop_web")).meta.specVersion
            let body = """
                {"Name":"shop_web","Labels":{"com.docker.stack.namespace":"shop"},
                "TaskTemplate":{"ContainerSpec":{"Image":"\(change.image)"}}}
                """
            let request = "POST /services/shop_web/update?version=\(version)&registryAuthFrom=\(source)"
            #expect(try await teams.status(.deployer, request, body) == 200)
            let container = try await teams.cluster.tables().service(named: "shop_web")?.spec.task.container
            #expect(container?.image == change.image && (container?.registryAuth != nil) == change.keepsAccount)
        }
    }
}
