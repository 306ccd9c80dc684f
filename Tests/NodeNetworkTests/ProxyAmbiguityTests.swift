import Testing

@testable import NodeNetwork

/// Which hosts and routes get the rules against tunnels and ambiguous spellings. `FrontDoorTests` runs the rules.
@Suite struct ProxyAmbiguityTests {
    /// The route 1 is all of `a.test`. The route 2 is its `/Admin`, with the given settings.
    private func configuration(_ second: [String: String], _ others: [String: String] = [:]) throws
        -> ProxyConfiguration
    {
        var labels = others.merging(["swarm.http.2": "a.test", "swarm.http.2.path": "/Admin"]) { own, _ in own }
        for (key, value) in second { labels["swarm.http.2." + key] = value }
        let plan = try ProxyPlan.sample(labels)
        try #require(plan.routes.count >= 2, "\(plan.faults)")
        return ProxyConfiguration(plan, name: "")
    }

    private func backends(of configuration: ProxyConfiguration, with rule: String) -> [String] {
        var section = ""
        var found: [String] = []
        for line in configuration.text().split(separator: "\n") {
            if !line.hasPrefix(" ") { section = String(line) }
            if section.hasPrefix("backend "), line.contains(rule) { found.append(String(section.dropFirst(8))) }
        }
        return found
    }

    @Test func hostsWithoutGuardsRefuseNoSpellingButGetNoHTTPTunnel() throws {
        let text = try configuration([:]).text()
        #expect(!text.contains("txn.strict") && !text.contains("del-header upgrade unless"))
        #expect(text.contains("del-header upgrade if") && text.contains("405 if { method CONNECT }"))
    }

    @Test(arguments: [["auth": "users"], ["rate": "5/s"]])
    func guardedPathsAreListedInLowerCase(settings: [String: String]) throws {
        let files = try configuration(settings, ["swarm.http.3": "a.test", "swarm.http.3.path": "/api"]).files
        #expect(files["strict.list"] == "a.test\n")
        #expect(files["guards.map"] == "a.test/ open\na.test/admin/ web.2\na.test/api/ open\n")
    }

    @Test func aHostWithUnpublishedPathsIsStrict() throws {
        #expect(try configuration([:], ["swarm.http.2": "b.test"]).files["strict.list"] == "b.test\n")
    }

    @Test func aPublicHostIsStrictIfItsTasksServeALogin() throws {
        let login = ["swarm.http.3": "b.test", "swarm.http.3.auth": "users"]
        #expect(try configuration([:], login).files["strict.list"] == "a.test\n")
    }

    @Test func anExceptionFromALoginNeedsItsExactPrefix() throws {
        let made = try configuration([:], ["swarm.http.auth": "users"])
        #expect(backends(of: made, with: "400 unless { path_reg '^/Admin(/|$)' }") == ["web.2"])
        #expect(backends(of: try configuration(["auth": "users"]), with: "400 unless").isEmpty)
    }

    @Test func onlyTunnelsThatMayPassALoginAreLimitedToWebSockets() throws {
        func limited(_ second: [String: String], _ others: [String: String] = [:]) throws -> [String] {
            backends(of: try configuration(second, others), with: "del-header upgrade unless")
        }
        #expect(try limited(["auth": "users"]) == ["web.1"])
        #expect(try limited(["auth": "users", "port": "81"]) == ["web.1"])
        #expect(try limited(["auth": "users"], ["swarm.http.auth": "others"]) == ["web.1", "web.2"])
        #expect(try limited(["auth": "users"], ["swarm.http.auth": "users"]).isEmpty)
        #expect(try limited(["auth": "users", "port": "81"], ["swarm.http.port": "80"]).isEmpty)
    }
}
