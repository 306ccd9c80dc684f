import ClusterModel
import Compose
import Testing

/// `x-canary`, `x-sleep`, and autoscaling by requests.
@Suite struct TrafficRuleTests {
    private static let host = "\nx-http: a.test"

    @Test func theKeysBecomeLabels() throws {
        let short = try web("x-canary: 10%\nx-sleep: 15m\nx-autoscale: {max: 3, requests: 100/s}" + Self.host).spec
        #expect(short.canary?.percent == 10 && short.sleepsAfter == .seconds(900))
        #expect(short.autoscaling?.requests == 100)
        let long = "x-canary: {share: 5%, header: X-Canary, promote_after: manual, max_errors: 2%, max_latency: 3x}"
        #expect(
            try web(long + Self.host).spec.labels.filter { CanaryRule.isLabel($0.key) } == [
                "swarm.canary": "5%", "swarm.canary.header": "X-Canary", "swarm.canary.promote-after": "manual",
                "swarm.canary.max-errors": "2%", "swarm.canary.max-latency": "3x",
            ])
        let empty = try web("x-canary:\nx-sleep:" + Self.host).spec
        #expect(empty.canary == nil && empty.sleepsAfter == nil)
    }

    @Test func aTranslatedHostNameCounts() throws {
        let lines = "x-sleep: 1m\nenvironment: {VIRTUAL_HOST: a.test}"
        #expect(try web(lines, rest: "x-http: nginx-proxy\n").spec.sleepsAfter == .seconds(60))
    }

    @Test func aShareInAnOverrideKeepsTheOtherSettings() throws {
        let plan = try load(
            webFile("x-canary: {share: 5%, promote_after: manual}" + Self.host), webFile("x-canary: 20%"))
        let rule = try #require(plan.services.first?.spec.canary)
        #expect(rule.percent == 20 && rule.promoteAfter == nil)
    }

    @Test(arguments: [
        ("x-canary: 100%", "4:15: services.web.x-canary: \"100%\" is not a share"),
        ("x-canary: {share: 1%, max_latency: 2}", "4:40: services.web.x-canary.max_latency: \"2\" is not a factor"),
        ("x-canary: {shares: 1%}", "4:16: services.web.x-canary.shares is not one of share, header, promote_after"),
        ("x-canary: {promote_after: 1m}", "4:15: services.web.x-canary: no request would reach the canary"),
        ("x-canary: {}", "4:15: services.web.x-canary has neither a share nor a header"),
        ("x-sleep: soon", "4:14: services.web.x-sleep: \"soon\" is not a duration"),
        ("x-sleep: 1m\ndeploy: {mode: global}", "4:5: services.web.x-sleep: services of the mode global cannot sleep"),
        ("deploy: {labels: {swarm.sleep: x}}", "4:36: services.web.deploy.labels.swarm.sleep: \"x\" is not"),
        ("x-autoscale: {max: 3, requests: 0}", "4:37: services.web.x-autoscale.requests: \"0\" is not a rate"),
    ])
    func faultsHaveTheirPlace(lines: String, expected: String) {
        let text = fault(webFile(lines + Self.host))
        #expect(text.hasPrefix("compose.yml:" + expected), "\(text)")
    }

    @Test(arguments: ["x-canary: 10%", "x-sleep: 1m", "x-autoscale: {max: 3, requests: 9}"])
    func aHostNameIsRequired(lines: String) {
        let text = fault(webFile(lines))
        #expect(text.hasPrefix("compose.yml:4:") && text.hasSuffix("a host name with x-http"), "\(text)")
    }
}
