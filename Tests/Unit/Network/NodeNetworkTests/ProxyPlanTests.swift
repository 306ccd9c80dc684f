import ClusterModel
import NodeExchange
import Primitives
import Testing

@testable import DoorProxy

@Suite struct ProxyPlanTests {
    private let nodes = ProxyPlan.sampleNodes

    @Test func unreachableNodesAreAvoidedUnlessAllAre() throws {
        func servers(_ plan: ProxyPlan, _ backend: String) -> [String]? { plan.servers[backend]?.map(\.description) }
        #expect(servers(try .sample(unreachable: [nodes[1]]), "web.1") == ["10.0.1.3:80"])
        #expect(servers(try .sample(unreachable: Set(nodes)), "web.1") == ["10.0.1.2:80", "10.0.1.3:80"])
        #expect(servers(try .sample(isEntry: false, unreachable: [nodes[1]]), "relay:443") == ["10.0.0.4:443"])
    }

    @Test func noPasswordIsAskedOverPlainHTTPWhileACertificateIsMissing() throws {
        var settings = FrontDoor()
        settings.acme.directory = "https://ca.test/directory"
        let labels = [
            "swarm.http.2": "*.b.test", "swarm.http.2.auth": "users", "swarm.http.3": "www.b.test",
            "swarm.http.3.path": "/open",
        ]
        let plan = try ProxyPlan.sample(labels, settings: settings)
        #expect(plan.waitingHosts.map(\.description) == ["*.b.test", "www.b.test"])
    }

    @Test(
        arguments: [
            (nil, nil, true), (nil, "blog", true), ("shop", "shop", true), ("shop", nil, false),
            ("shop", "blog", false),
        ]
            as [(String?, String?, Bool)], [false, true])
    func aConfinedWildcardGetsNoPathsOfAnotherStacksHost(
        stacks: (wildcard: String?, host: String?, inherits: Bool), redirects: Bool
    ) throws {
        var wildcard = SiteOrder(
            name: "any",
            labels: redirects
                ? ["swarm.http": "c.test", "swarm.http.redirect-from": "*.b.test"] : ["swarm.http": "*.b.test"])
        var host = SiteOrder(name: "api", labels: ["swarm.http": "www.b.test", "swarm.http.path": "/api"])
        wildcard.labels[ClusterTask.stackLabel] = stacks.wildcard
        host.labels[ClusterTask.stackLabel] = stacks.host
        let plan = try ProxyPlan.sample(others: [wildcard, host])
        try #require(plan.faults == [])
        let paths = try #require(ProxyConfiguration(plan, name: "").files["paths.map"])
        #expect(paths.contains("www.b.test/api/ api.1") && paths.contains("*.b.test/ any.1"), "\(paths)")
        #expect(paths.contains("www.b.test/ any.1") == stacks.inherits, "\(paths)")
    }

    @Test func tasksThatSpeakHTTPSNeedAReloadAndTLSInBothBackends() throws {
        let (plain, secure) = (try ProxyPlan.sample(), try ProxyPlan.sample(["swarm.http.protocol": "https"]))
        let servers = secure.serversWithTwins.values.flatMap { $0 }
        #expect(servers.count == 4 && servers.allSatisfy { $0.options.contains(" ssl ") })
        let texts = [plain, secure].map { ProxyConfiguration($0, name: "").text(withServers: false) }
        #expect(texts[0] != texts[1])
    }

    @Test func otherTasksNeedNoReload() throws {
        let (before, after) = (
            ProxyConfiguration(try .sample(), name: ""), ProxyConfiguration(try .sample(tasks: [1]), name: "")
        )
        #expect(before.text() != after.text())
        #expect(before.text(withServers: false) == after.text(withServers: false) && before.files == after.files)
    }

    @Test func canariesAreInTheMainBackendOnlyIfItHasNoOtherTask() throws {
        func servers(_ plan: ProxyPlan) -> [String: [String]] { plan.servers.mapValues { $0.map(\.description) } }
        let (rule, old, new) = (["swarm.canary": "10%"], ["10.0.1.2:80"], ["10.0.1.3:80"])
        #expect(servers(try .sample(rule, canaries: [3: 3])) == ["web.1": old, "web.1.canary": new])
        #expect(servers(try .sample(rule, tasks: [3], canaries: [3: 3])) == ["web.1": new, "web.1.canary": new])
        let byHeader = ["swarm.canary.header": "X-Try"]
        #expect(servers(try .sample(byHeader, tasks: [3], canaries: [3: 3])) == ["web.1": [], "web.1.canary": new])
        #expect(servers(try .sample(canaries: [3: 3])) == ["web.1": old])
    }

    @Test func neitherCanariesNorSleepNeedAReload() throws {
        let rule = ["swarm.canary": "10%"]
        let plans: [ProxyPlan] = [
            try .sample(rule), try .sample(rule, canaries: [3: 3], isMeasured: true),
            try .sample(rule, tasks: [], isMeasured: true),
        ]
        #expect(Set(plans.map { ProxyConfiguration($0, name: "").text(withServers: false) }).count == 1)
        #expect(plans.map(\.hasSleepingService) == [false, false, true])
    }

    @Test func aCanaryHasTheRulesOfItsRoute() throws {
        let labels = [
            "swarm.canary": "10%", "swarm.canary.header": "X-Try", "swarm.http.auth": "gone", "swarm.http.rate": "5/s",
            "swarm.http.headers": "A: b",
        ]
        let lines = ProxyConfiguration(try .sample(labels), name: "").text().split(separator: "\n")
        func rules(_ backend: String) -> [Substring] {
            lines.drop { $0 != "backend \(backend)" }.dropFirst().prefix { $0.hasPrefix(" ") }
                .filter { $0.hasPrefix("    http-") && !$0.contains("txn.held") }
        }
        #expect(rules("web.1.canary") == rules("web.1"))
        #expect(rules("web.1.canary").first { $0.contains("http-request") }?.hasSuffix(" table web.1") == true)
        #expect(
            lines.compactMap { $0.contains("use_backend web.1.canary ") ? $0.split(separator: " lt 0 } ").last : nil }
                == ["{ req.hdr(X-Try) -i always }", "{ rand(100) lt 10 } !{ req.hdr(X-Try) -i never }"])
    }

    @Test func responsesIncludeThoseOfCanaries() throws {
        let table =
            "# pxname,svname,hrsp_2xx,hrsp_5xx,\nweb.1,BACKEND,4,1,\nweb.1.twin,BACKEND,3,0,\nweb.1.canary,BACKEND,2,3,\nb.1,BACKEND,9,9,\n\n"
        let statistics = try #require(ProxyStatistics(table))
        let counts = statistics.responses(of: try ProxyPlan.sample().routes).map(\.counts)
        #expect(counts == [["1xx": 0, "2xx": 9, "3xx": 0, "4xx": 0, "5xx": 4]])
        #expect(ProxyStatistics(String(table.dropLast(6))) == nil)
        #expect(ProxyStatistics("Can't find the target PID matching the prefix '@!9'\n") == nil)
    }

    @Test func aHeldRequestCountsOnce() throws {
        let table = "# pxname,svname,hrsp_2xx,hrsp_4xx,hrsp_5xx\nhold:web.1,FRONTEND,1,0,1\nweb.1,BACKEND,2,1,1\n"
        let counts = try #require(ProxyStatistics(table)).responses(of: try ProxyPlan.sample().routes).map(\.counts)
        #expect(counts == [["1xx": 0, "2xx": 1, "3xx": 0, "4xx": 1, "5xx": 0]])
    }

    @Test func anAbandonedRequestFailsNoReload() {
        let log = "[ALERT]    (7) : Lua function 'hold': aborting Lua processing on expired timeout.\n"
        #expect(ProxyProcess.complaint(in: log) == nil)
        #expect(ProxyProcess.complaint(in: log + "[ALERT]    (7) : cannot bind\n") == "cannot bind")
    }

    @Test func aLoginWithoutItsSecretRefusesEverybody() throws {
        let plan = try ProxyPlan.sample(["swarm.http.auth": "gone"])
        #expect(ProxyConfiguration(plan, name: "").text().contains("\n    http-request deny deny_status 503\n"))
        #expect(plan.faults == ["a.test refuses all requests: the secret gone is no password file"])
    }

    @Test func serversAreAddedBeforeOthersAreDisabled() throws {
        let state = """
            1
            # be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight srv_iweight srv_time_since_last_change
            3 web.1 1 hold - 2 0 1 1 60
            3 web.1 2 10.0.1.1:80 10.0.1.1 2 0 1 1 60
            3 web.1 3 10.0.1.2:80 10.0.1.2 0 1 1 1 60
            3 web.1 4 10.0.1.8:80 10.0.1.8 0 1 1 1 9
            3 web.1 5 10.0.1.9:80 10.0.1.9 0 1 1 1 10
            4 web.1.twin 2 10.0.1.2:80 10.0.1.2 2 0 1 1 60
            4 web.1.twin 3 10.0.1.3:80 10.0.1.3 0 1 1 1 60
            """
        let (needed, tidying) = ProxyCommands.changes(from: state, to: try ProxyPlan.sample())
        #expect(
            needed == [
                "enable server web.1/10.0.1.2:80",
                "add server web.1/10.0.1.3:80 10.0.1.3:80 pool-max-conn -1 pool-purge-delay 500ms",
                "enable server web.1/10.0.1.3:80", "enable server web.1.twin/10.0.1.3:80",
                "disable server web.1/10.0.1.1:80",
            ])
        #expect(tidying == ["del server web.1/10.0.1.9:80"])
    }

    @Test func idleConnectionsToDisabledServersAreClosed() throws {
        func sweep(_ rows: String) throws -> [String]? {
            let table = "# pxname,svname,status,scur,idle_conn_cur,safe_conn_cur\nweb.1,a,no check,1,1,1\n" + rows
            return ProxyCommands.sweep(try #require(ProxyStatistics(table)))
        }
        #expect(try sweep("web.1,b,MAINT,0,0,0") == nil)
        #expect(try sweep("web.1,b,MAINT,1,0,0") == [])
        #expect(
            try sweep("web.1,b,MAINT,0,0,2") == ["set server web.1/b state drain", "set server web.1/b state maint"])
    }

    @Test func aRateAdmitsItsWholeNumber() throws {
        let text = ProxyConfiguration(try .sample(["swarm.http.rate": "20/m"]), name: "").text()
        #expect(text.contains("429 if { sc_inc_gpc0(0) gt 20 }\n"))
    }
}
