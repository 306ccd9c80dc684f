import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import Primitives
import Testing

@testable import NodeNetwork

/// Repair of nftables rules that a container's programs change in its namespace, tested against the real kernel.
@Suite(.enabled(if: getuid() == 0, "nftables needs root")) struct RuleRepairTests {
    private struct Findings: Sendable {
        /// The ruleset generation of a new namespace.
        var firstGeneration: UInt32
        /// Whether a repair leaves unchanged rules alone.
        var isPatient: Bool
        /// Whether all tables are there after each `nft flush ruleset`, and after the repair that follows.
        var afterFlush: [Bool] = []
        var afterRepair: [Bool] = []
        /// The reported differences after another program adds its own table, after it flushes one of our chains, and
        /// after the repair.
        var differences: [[String]] = []
        var repaired: [String] = []
    }

    @Test func `Rules that a program has flushed come back each time, and others are left alone`() async throws {
        let thread = try NamespaceThread()
        try thread.start(name: "rules")
        defer { thread.stop() }
        let found = try await thread.run { try RuleRepairTests.find(thread) }
        #expect(found.firstGeneration == NetworkLimits.firstRulesGeneration)
        #expect(found.isPatient)
        #expect(found.afterFlush == [false, false] && found.afterRepair == [true, true])
        let missing = [ServiceTranslator.missingRules(of: TaskID(value: 5), in: NetworkLimits.servicesTable)]
        #expect(found.differences == [[], missing, []] && found.repaired == missing)
    }

    /// Virtual IPs of a service with two tasks and of a service without tasks.
    private static func virtualIPs() -> VirtualIPTable {
        let services = [UInt8(5), 6].map { number in
            ServiceEndpoint(
                network: Example.shop, service: ServiceID(value: UInt128(number)),
                virtualIPs: [IPv4Address(10, 0, 1, number)], name: "web\(number)")
        }
        let tasks = [UInt8(21), 22].map { number -> NetworkEndpoint in
            var endpoint = Example.endpoint(Example.shop, task: number, node: Example.node, third: 1)
            endpoint.virtualIPs = [IPv4Address(10, 0, 1, 5)]
            return endpoint
        }
        return VirtualIPTable(tasks, services: services)
    }

    private static func find(_ thread: NamespaceThread) throws -> Findings {
        try Namespaces.network.unshare()
        let namespace = SharedDescriptor(try File.open("/proc/thread-self/ns/net", O_RDONLY))
        try Namespaces.network.enter(thread.host.descriptor)
        let (task, services) = (TaskID(value: 5), ServiceTranslator())
        let wanted = [task: virtualIPs()]

        func generation() throws -> UInt32 {
            try thread.inside(namespace) {
                var rules = try NetlinkSocket(.netfilter)
                return try rules.rulesGeneration()
            }
        }
        func hasAll() throws -> Bool {
            try thread.inside(namespace) {
                [NetworkLimits.containerTable, NetworkLimits.servicesTable].allSatisfy {
                    Firewall.listing(of: $0) != nil
                }
            }
        }
        let first = try generation()
        services.add(task, namespace)
        services.follow(wanted, [task: namespace], thread)
        let sockets = try services.changeRules(of: task, in: namespace, thread, ofNames: true) {
            try KernelNetwork.openResolver(in: namespace, kept: [], thread: thread)
        }
        func repair() {
            services.renew([task: namespace], [task: sockets], thread)
            services.follow(wanted, [task: namespace], thread)
        }
        let before = try generation()
        repair()
        let isPatient = try hasAll() && generation() == before
        var found = Findings(firstGeneration: first, isPatient: isPatient)
        for _ in 0..<2 {
            try thread.inside(namespace) { try Firewall.apply("flush ruleset\n") }
            found.afterFlush.append(try hasAll())
            repair()
            found.afterRepair.append(try hasAll())
        }
        func differences() -> [String] {
            // Ignore differences about flows, which not every kernel reports.
            services.differences(thread, named: [task]).filter { $0.hasPrefix("the rules of task ") }
        }
        _ = services.takeRepaired()
        for change in ["add table ip other", "flush chain \(NetworkLimits.servicesTable) output"] {
            try thread.inside(namespace) { try Firewall.apply(change + "\n") }
            found.differences.append(differences())
        }
        repair()
        found.differences.append(differences())
        found.repaired = services.takeRepaired()
        return found
    }
}
