import Testing

@testable import DoorProxy

/// Which hosts and routes get the rules against tunnels and ambiguous spellings. The scenario `RelayedDoor` runs them.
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
        let originals = found.filter { !$0.hasSuffix(".twin") }
        #expect(Set(found) == Set(originals + originals.map(ProxyPlan.twin)))
        return originals
    }

    @Test func hostsWithoutGuardsRefuseNoSpellingButGetNoHTTPTunnel() throws {
        let text = try configuration([:]).text()
        #expect(!text.contains("txn.strict") && !text.contains("may_pass_login"))
        #expect(text.contains("del-header upgrade if") && text.contains("405 if { method CONNECT }"))
    }

    @Test func rulesForPathsAndWildcardsExistOnlyWithSuchRoutes() throws {
        func has(_ rule: String, _ labels: [String: String]) throws -> Bool {
            ProxyConfiguration(try ProxyPlan.sample(labels), name: "").text().contains(rule)
        }
        let (byPath, byWildcard) = ("map_beg(/paths.map)", #"regsub("^[^.]+",*)"#)
        #expect(try !has(byPath, [:]) && !has(byWildcard, [:]))
        #expect(try has(byPath, ["swarm.http.path": "/api"]))
        #expect(try has(byWildcard, ["swarm.http.2": "*.b.test"]))
    }

    @Test(arguments: [["auth": "users"], ["rate": "5/s"]])
    func aGuardCoversTheOtherReadingsOfItsPath(settings: [String: String]) throws {
        let made = try configuration(settings, ["swarm.http.3": "a.test", "swarm.http.3.path": "/api"])
        #expect(made.files["strict.list"] == "a.test\n")
        #expect(made.ambiguity.guardedPaths == ["a.test/ open", "a.test/admin/ web.2", "a.test/api/ open"])
        #expect(backends(of: made, with: "acl reads:web.2 var(txn.lenient) -m beg a.test/admin/") == ["web.1"])
        #expect(backends(of: made, with: " if reads:web.2") == ["web.1"])
    }

    @Test func theLowestRateOfTheReadingsComesFirst() throws {
        let third = ["swarm.http.3": "a.test", "swarm.http.3.path": "/Admin/login", "swarm.http.3.rate": "9/m"]
        let overlap = try configuration(["rate": "5/s"], third).ambiguity.overlaps["web.1"]
        #expect(overlap?.neighbours.map(\.route.backend) == ["web.3", "web.2"])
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
        #expect(backends(of: made, with: "if reads:web.1 !{ path_reg '^/Admin(/|$)' }") == ["web.2"])
        #expect(backends(of: try configuration(["auth": "users"]), with: "reads:web.1").isEmpty)
    }

    @Test func onlyTunnelsThatMayPassALoginAreLimited() throws {
        func limited(_ second: [String: String], _ others: [String: String] = [:]) throws -> [String] {
            backends(of: try configuration(second, others), with: "may_pass_login var(txn.host)")
        }
        #expect(try limited(["auth": "users"]) == ["web.1"])
        #expect(try limited(["auth": "users"], ["swarm.http.2": "b.test"]).isEmpty)
        #expect(try limited(["auth": "users", "port": "81"]) == ["web.1"])
        #expect(try limited(["auth": "users"], ["swarm.http.auth": "others"]) == ["web.1", "web.2"])
        #expect(try limited(["auth": "users"], ["swarm.http.auth": "users"]).isEmpty)
        #expect(try limited(["auth": "users", "port": "81"], ["swarm.http.port": "80"]).isEmpty)
    }
}
