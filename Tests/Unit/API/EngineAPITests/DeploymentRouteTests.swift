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

    private static let plan = "POST /stacks/shop/deployments/\(id)/plan"

    private static func plan(of name: String, stack: String = "shop", container: String = "", step: String = "")
        -> String
    {
        """
        {"Services": [{"Name": "\(name)", "Action": "create"\(step), "Service": {"Spec": {"Name": "\(name)", "Labels":
        {"com.docker.stack.namespace": "\(stack)"}, "TaskTemplate": {"ContainerSpec": {"Image": "web:1"\(container)}}}}}]}
        """
    }

    @Test func `A plan is its author's, stays within the policy, and is not shown`() async throws {
        try await TwoTeams.serve { teams in
            let submitted = try await teams.status(.deployer, Self.submit, Self.report())
            #expect(submitted == 200)
            let bind = #", "Mounts": [{"Type": "bind", "Source": "/", "Target": "/host"}]"#
            #expect(try await teams.status(.deployer, Self.plan, Self.plan(of: "shop_new", container: bind)) == 403)
            let good = Self.plan(of: "shop_new", container: #", "Env": ["KEY=unseen"]"#)
            #expect(try await teams.status(.admin, Self.plan, good) == 403)
            #expect(try await teams.status(.deployer, Self.plan, good) == 200)
            #expect(try await !teams.text(.deployer, "GET /stacks/shop/deployments").contains("unseen"))
        }
    }

    @Test(arguments: [
        "{}", plan(of: "shop_new", stack: "bank"), plan(of: "shop_new").replacing("create", with: "keep"),
        plan(of: "shop_new").replacing("create", with: "dance"), plan(of: ""),
        plan(of: "shop_new", step: #", "PreDeploy": {"Job": {"Spec": {"Name": "shop_other"}}}"#),
        plan(of: "shop_new", step: #", "DependsOn": [{"Service": "shop_web", "Condition": "happy"}]"#),
        plan(of: "shop_new", step: #", "DependsOn": [{"Service": "bank_db", "Condition": "healthy"}]"#),
        #"{"Services": [{"Name": "a", "Action": "keep"}, {"Name": "a", "Action": "keep"}]}"#,
    ])
    func `A malformed plan is refused`(body: String) async throws {
        try await TwoTeams.serve { teams in
            let statuses = [
                try await teams.status(.deployer, Self.submit, Self.report()),
                try await teams.status(.deployer, Self.plan, body),
            ]
            #expect(statuses == [200, 400])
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
