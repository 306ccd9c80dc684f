import Testing

@testable import DoorProxy

/// The routes with `allow` and `forward-auth`. The scenario `Enforcement` runs the rules.
@Suite struct ProxyAccessTests {
    @Test func onlyTheNamedServicesTasksAreAsked() throws {
        let labels = ["swarm.http.forward-auth": "http://web:9091/verify"]
        let plan = try ProxyPlan.sample(labels)
        #expect(plan.servers["auth:web:9091"]?.map(\.description) == ["10.0.1.2:9091", "10.0.1.3:9091"])
        #expect(plan.faults.isEmpty)
        let fewer = ProxyConfiguration(try .sample(labels, tasks: [1]), name: "")
        #expect(ProxyConfiguration(plan, name: "").text(withServers: false) == fewer.text(withServers: false))
    }

    @Test func aMissingServiceIsReportedAndStillAsked() throws {
        let plan = try ProxyPlan.sample(["swarm.http.forward-auth": "http://gone"])
        #expect(plan.servers["auth:gone:80"] == [] && plan.faults.count == 1)
        #expect(
            ProxyConfiguration(plan, name: "").text().contains("deny_status 503 if !{ var(txn.admitted) -m found }"))
    }

    @Test(arguments: [("allow", "192.0.2.0/24", "deny_status 403"), ("forward-auth", "http://web", "lua.forward_auth")])
    func otherReadingsOfAPathGetItsGuard(key: String, value: String, rule: String) throws {
        let plan = try ProxyPlan.sample([
            "swarm.http.2": "a.test", "swarm.http.2.path": "/admin", "swarm.http.2.\(key)": value,
        ])
        let rules = ProxyConfiguration(plan, name: "").text().split(separator: "\n").filter { $0.contains(rule) }
        #expect(rules.map { $0.contains("reads:web.2") } == [true, true, false, false])
        #expect(plan.routes.map(\.otherLogins.count) == [1, 0])
    }
}
