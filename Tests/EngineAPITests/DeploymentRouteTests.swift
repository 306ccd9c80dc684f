import ClusterModel
import ClusterState
import EngineFakes
import Primitives
import Testing

@Suite struct DeploymentRouteTests {
    private static let id = DeploymentID(value: 9)
    private static let submit = "POST /stacks/shop/deployments"

    private static func report(_ more: String = "") -> String {
        #"{"ID": "\#(id)", "Number": 1, "Phase": "applying", "WantsTurn": true\#(more)}"#
    }

    @Test func `Only its author reports on a deployment, and viewers get no texts`() async throws {
        try await TwoTeams.serve { teams in
            let text = TwoTeams.password
            let body = Self.report(#", "Log": ["\#(text)"], "Warnings": ["\#(text)"]"#)
            let submitted = try await teams.status(.admin, Self.submit, body)
            #expect(submitted == 200)
            #expect(try await teams.status(.deployer, Self.submit, body) == 403)
            #expect(try await teams.status(.stranger, "POST /stacks/bank/deployments", body) == 403)
            #expect(try await teams.status(.stranger, "POST /stacks/bank/deployments/\(Self.id)/cancel") == 404)
            let header = "X-Swarm-Deployment: \(Self.id)\r\n"
            #expect(try await teams.status(.deployer, "DELETE /services/shop_web", headers: header) == 403)
            #expect(try await teams.text(.deployer, "GET /stacks/shop/deployments").contains(text))
            let seen = try await teams.text(.viewer, "GET /stacks/shop/deployments")
            #expect(seen.contains("\(Self.id)") && !seen.contains(text))
        }
    }

    @Test(arguments: [
        "{}", report().replacing("applying", with: "dancing"), report().replacing("\(id)", with: "x"),
        report(#", "Steps": [{"Kind": "nap", "Subject": "", "State": "done"}]"#),
    ])
    func `A malformed report is refused`(body: String) async throws {
        try await TwoTeams.serve { teams in
            let status = try await teams.status(.deployer, Self.submit, body)
            #expect(status == 400)
        }
    }

    @Test func `A deployer sets no hook on a service that it could not run`() async throws {
        try await TwoTeams.serve { teams in
            let spec = """
                {"Name": "shop_agent", "Labels": {"com.docker.stack.namespace": "shop"}, "TaskTemplate": {"ContainerSpec":
                {"Image": "agent:1", "Mounts": [{"Type": "bind", "Source": "/", "Target": "/host"}]}}}
                """
            let created = try await teams.status(.admin, "POST /services/create", spec)
            #expect(created == 201)
            let body = #"{"Procedures": [{"Service": "shop_agent", "PreDeploy": {"Command": ["migrate"]}}]}"#
            let (store, list) = ("POST /stacks/shop/revisions", "GET /stacks/shop/revisions")
            #expect(try await teams.status(.deployer, store, body) == 403)
            #expect(try await teams.status(.admin, store, body) == 200)
            #expect(try await teams.status(.deployer, store, body) == 200)
            #expect(try await teams.text(.deployer, list).contains("migrate"))
            #expect(try await !teams.text(.viewer, list).contains("migrate"))
        }
    }
}
