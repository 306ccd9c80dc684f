import ClusterModel
import LinuxSystem
import NodeExchange
import Primitives
import Testing

@testable import NodeNetwork

@Suite struct VirtualIPTests {
    private let web = IPv4Address(10, 0, 1, 5)
    private let log = IPv4Address(10, 0, 1, 6)

    private func service(_ address: IPv4Address) -> ServiceEndpoint {
        ServiceEndpoint(
            network: Example.shop, service: ServiceID(value: UInt128(address.value)), virtualIPs: [address], name: "web"
        )
    }

    private func table(
        web tasks: [(UInt8, isServing: Bool)], services: [ServiceEndpoint] = [], dualSubnet: DualSubnet? = nil
    ) -> VirtualIPTable {
        VirtualIPTable(
            tasks.map { number, isServing in
                var endpoint = Example.endpoint(
                    Example.shop, task: number, node: Example.node, third: 1, isServing: isServing)
                endpoint.virtualIPs = [web]
                return endpoint
            }, services: services, dualSubnet: dualSubnet)
    }

    private static let dualSubnet = IPv4Network("10.0.1.0/24").flatMap { ipv4 in
        IPv6Network("fd01::/64").flatMap { DualSubnet(ipv4, $0) }
    }

    @Test func `Without a serving task, a virtual IP leads only unready tasks of its stack to the unready ones`() {
        func endpoint(_ number: UInt8, _ virtualIP: IPv4Address?, isServing: Bool, stack: String = "shop")
            -> NetworkEndpoint
        {
            var endpoint = Example.endpoint(
                Example.shop, task: number, node: Example.node, third: 1, isServing: isServing)
            (endpoint.virtualIPs, endpoint.stack) = (virtualIP.map { [$0] } ?? [], stack)
            endpoint.serviceName = virtualIP?.description ?? "guest"
            if !isServing { endpoint.idleNames = ["m\(number)"] }
            return endpoint
        }
        let endpoints = [
            endpoint(21, web, isServing: true), endpoint(22, web, isServing: false),
            endpoint(23, log, isServing: false), endpoint(24, nil, isServing: false, stack: "other"),
        ]
        let network = Network(id: Example.shop, spec: NetworkSpec(name: "shop"))
        let all = VirtualIPs(NetworkView(networks: [network], endpoints: endpoints, peers: []))
        let tables = endpoints.map { all.table(of: all.client($0.task, in: [Example.shop])).tasks }
        #expect(tables.allSatisfy { $0[web] == [endpoints[0].address] })
        #expect(tables.map { $0[log] } == [[], [endpoints[2].address], [endpoints[2].address], []])
    }

    @Test func `New flows go to the tasks that serve, and a service without any refuses them`() {
        let both = table(web: [(21, true), (22, true), (23, false)], services: [service(log)])
        let (_, commands) = VirtualIPRules.written(for: both)
        #expect(
            commands == """
                add table ip swarm_services
                delete table ip swarm_services
                add table ip swarm_services
                add map ip swarm_services services { type ipv4_addr : verdict; }
                add map ip swarm_services tasks { typeof ip daddr . numgen random mod 2 : ip daddr; }
                add set ip swarm_services idle { type ipv4_addr; }
                add chain ip swarm_services output { type nat hook output priority -100; policy accept; }
                add chain ip swarm_services prerouting { type nat hook prerouting priority dstnat; policy accept; }
                add chain ip swarm_services refuse
                add chain ip swarm_services sent { type filter hook output priority filter; policy accept; }
                add chain ip swarm_services forwarded { type filter hook forward priority filter; policy accept; }
                add rule ip swarm_services output ip daddr vmap @services
                add rule ip swarm_services prerouting ip daddr vmap @services
                add rule ip swarm_services output dnat to ip daddr . numgen random mod 1 map @tasks
                add rule ip swarm_services prerouting dnat to ip daddr . numgen random mod 1 map @tasks
                add rule ip swarm_services sent ip daddr @idle goto refuse
                add rule ip swarm_services forwarded ip daddr @idle goto refuse
                add rule ip swarm_services refuse meta l4proto tcp reject with tcp reset
                add rule ip swarm_services refuse reject
                add chain ip swarm_services among2
                add rule ip swarm_services among2 dnat to ip daddr . numgen random mod 2 map @tasks
                add element ip swarm_services services { 10.0.1.5 : jump among2 }
                add element ip swarm_services tasks { 10.0.1.5 . 0 : 10.0.1.21, 10.0.1.5 . 1 : 10.0.1.22 }
                add element ip swarm_services idle { 10.0.1.6 }

                """)
        #expect(
            VirtualIPRules.written(for: VirtualIPTable()).commands == """
                add table ip swarm_services
                delete table ip swarm_services

                """)
    }

    /// As nft(8) prints the rules of a service with two tasks.
    private static let listing = """
        table ip swarm_services {
        \tmap services {
        \t\ttype ipv4_addr : verdict
        \t\telements = { 10.0.1.5 : jump among2 }
        \t}

        \tmap tasks {
        \t\ttypeof ip daddr . numgen random mod 2 : ip daddr
        \t\telements = { 10.0.1.5 . 0 : 10.0.1.21,
        \t\t\t     10.0.1.5 . 1 : 10.0.1.22 }
        \t}

        \tset idle {
        \t\ttype ipv4_addr
        \t}

        \tchain output {
        \t\ttype nat hook output priority -100; policy accept;
        \t\tip daddr vmap @services
        \t\tdnat to ip daddr . numgen random mod 1 map @tasks
        \t}

        \tchain prerouting {
        \t\ttype nat hook prerouting priority dstnat; policy accept;
        \t\tip daddr vmap @services
        \t\tdnat to ip daddr . numgen random mod 1 map @tasks
        \t}

        \tchain refuse {
        \t\tmeta l4proto tcp reject with tcp reset
        \t\treject
        \t}

        \tchain sent {
        \t\ttype filter hook output priority filter; policy accept;
        \t\tip daddr @idle goto refuse
        \t}

        \tchain forwarded {
        \t\ttype filter hook forward priority filter; policy accept;
        \t\tip daddr @idle goto refuse
        \t}

        \tchain among2 {
        \t\tdnat to ip daddr . numgen random mod 2 map @tasks
        \t}
        }
        """

    @Test func `A missing rule or map element is detected in the table listing`() {
        let (_, commands) = VirtualIPRules.written(for: table(web: [(21, true), (22, true)]))
        let written = TableContents(commands: commands, table: NetworkLimits.servicesTable)
        #expect(!TableContents(listing: Self.listing).lacks(written))
        let parts = [
            "ip daddr vmap @services", "\t\treject", "10.0.1.5 . 0 : 10.0.1.21,",
            "elements = { 10.0.1.5 : jump among2 }",
        ]
        for part in parts {
            let rest = Self.listing.split(separator: part, maxSplits: 1).joined()
            #expect(TableContents(listing: rest).lacks(written), "without \(part)")
        }
    }

    @Test func `A table change emits only the commands for the difference`() {
        var rules = VirtualIPRules.written(for: table(web: [(21, true), (22, true), (23, true)])).rules
        #expect(rules.follow(table(web: [(21, true), (22, true), (23, true), (24, false)])) == "")
        // The last task moves into the removed task's slot.
        #expect(
            rules.follow(table(web: [(21, false), (22, true), (23, true), (24, true)])) == """
                delete element ip swarm_services tasks { 10.0.1.5 . 0, 10.0.1.5 . 2 }
                add element ip swarm_services tasks { 10.0.1.5 . 0 : 10.0.1.23, 10.0.1.5 . 2 : 10.0.1.24 }

                """)
        #expect(
            rules.follow(table(web: [(23, false)])) == """
                delete element ip swarm_services services { 10.0.1.5 }
                delete element ip swarm_services tasks { 10.0.1.5 . 0, 10.0.1.5 . 1, 10.0.1.5 . 2 }
                add element ip swarm_services idle { 10.0.1.5 }
                flush chain ip swarm_services among3
                delete chain ip swarm_services among3

                """)
        #expect(rules.follow(VirtualIPTable()) == Rulesets.removal(of: NetworkLimits.servicesTable))
    }

    @Test func `A dual-stack network gets the same rules for IPv6`() throws {
        let dual = try #require(Self.dualSubnet)
        let (written, commands) = VirtualIPRules.written(
            for: table(web: [(21, true), (22, true)], services: [service(log)], dualSubnet: dual))
        #expect(
            commands.split(separator: "\n").filter { $0.contains(" ip6 swarm") }.map(String.init) == [
                "add table ip6 swarm_services",
                "delete table ip6 swarm_services",
                "add table ip6 swarm_services",
                "add map ip6 swarm_services services { type ipv6_addr : verdict; }",
                "add map ip6 swarm_services tasks { typeof ip6 daddr . numgen random mod 2 : ip6 daddr; }",
                "add set ip6 swarm_services idle { type ipv6_addr; }",
                "add chain ip6 swarm_services output { type nat hook output priority -100; policy accept; }",
                "add chain ip6 swarm_services prerouting { type nat hook prerouting priority dstnat; policy accept; }",
                "add chain ip6 swarm_services refuse",
                "add chain ip6 swarm_services sent { type filter hook output priority filter; policy accept; }",
                "add chain ip6 swarm_services forwarded { type filter hook forward priority filter; policy accept; }",
                "add rule ip6 swarm_services output ip6 daddr vmap @services",
                "add rule ip6 swarm_services prerouting ip6 daddr vmap @services",
                "add rule ip6 swarm_services output dnat to ip6 daddr . numgen random mod 1 map @tasks",
                "add rule ip6 swarm_services prerouting dnat to ip6 daddr . numgen random mod 1 map @tasks",
                "add rule ip6 swarm_services sent ip6 daddr @idle goto refuse",
                "add rule ip6 swarm_services forwarded ip6 daddr @idle goto refuse",
                "add rule ip6 swarm_services refuse meta l4proto tcp reject with tcp reset",
                "add rule ip6 swarm_services refuse reject",
                "add chain ip6 swarm_services among2",
                "add rule ip6 swarm_services among2 dnat to ip6 daddr . numgen random mod 2 map @tasks",
                "add element ip6 swarm_services services { fd01::5 : jump among2 }",
                "add element ip6 swarm_services tasks { fd01::5 . 0 : fd01::15, fd01::5 . 1 : fd01::16 }",
                "add element ip6 swarm_services idle { fd01::6 }",
            ])
        var rules = written
        #expect(
            rules.follow(table(web: [(22, true)], services: [service(log)], dualSubnet: dual)).contains(
                """
                add chain ip6 swarm_services among1
                add rule ip6 swarm_services among1 dnat to ip6 daddr . numgen random mod 1 map @tasks
                delete element ip6 swarm_services services { fd01::5 }
                delete element ip6 swarm_services tasks { fd01::5 . 0, fd01::5 . 1 }
                add element ip6 swarm_services services { fd01::5 : jump among1 }
                add element ip6 swarm_services tasks { fd01::5 . 0 : fd01::16 }
                flush chain ip6 swarm_services among2
                delete chain ip6 swarm_services among2

                """))
        let both = [NetworkLimits.servicesTable, NetworkLimits.ipv6ServicesTable].map(Rulesets.removal).joined()
        // The container moves to an IPv4-only network.
        let other = table(web: [(22, true)])
        #expect(rules.follow(other) == both + VirtualIPRules().following(other))
        #expect(rules.follow(VirtualIPTable()) == Rulesets.removal(of: NetworkLimits.servicesTable))
    }

    @Test(arguments: 1...50 as ClosedRange<UInt64>)
    func `Incremental updates keep the kernel's rules equal to the full table`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let dual = try #require(Self.dualSubnet)
        var kernels: [AddressFamily: FirewallModel] = [.ipv4: FirewallModel(), .ipv6: FirewallModel()]
        func apply(_ commands: String) throws {
            for family in kernels.keys {
                let lines = commands.split(separator: "\n").filter { $0.split(separator: " ")[2] == family.description }
                try kernels[family]?.apply(lines.joined(separator: "\n"))
            }
        }
        var rules = VirtualIPRules()
        for step in 0..<60 {
            var services: [ServiceEndpoint] = []
            var endpoints: [NetworkEndpoint] = []
            for number in 0..<UInt8.random(in: 0...4, using: &random) {
                services.append(service(IPv4Address(10, 0, 1, 240 + number)))
                // Some services have a second virtual IP.
                if Bool.random(using: &random) {
                    services[services.count - 1].virtualIPs.append(IPv4Address(10, 0, 1, 230 + number))
                }
                for task in 0..<UInt8.random(in: 0...6, using: &random) {
                    var endpoint = Example.endpoint(
                        Example.shop, task: 10 * number + task, node: Example.node, third: 1,
                        isServing: Bool.random(using: &random))
                    endpoint.virtualIPs = services.last?.virtualIPs ?? []
                    endpoints.append(endpoint)
                }
            }
            // The container's networks change from time to time.
            let hasIPv6 = step / 10 % 2 == 1
            let table = VirtualIPTable(endpoints, services: services, dualSubnet: hasIPv6 ? dual : nil)
            // Sometimes the whole table is rewritten, as after a failure.
            if step % 10 > 0, Int.random(in: 0..<10, using: &random) == 0 {
                let written = VirtualIPRules.written(for: table)
                rules = written.rules
                try apply(written.commands)
            } else {
                try apply(rules.follow(table))
            }
            func texts(_ family: AddressFamily) -> [String: Set<String>] {
                let tasks = table.tasks.map { (family.text($0.key, dual), Set($0.value.map { family.text($0, dual) })) }
                return Dictionary(uniqueKeysWithValues: tasks)
            }
            try #require(kernels[.ipv4]?.targets == texts(.ipv4), "seed \(seed), step \(step)")
            try #require(
                kernels[.ipv6]?.targets == (hasIPv6 ? texts(.ipv6) : [:]), "IPv6, seed \(seed), step \(step)")
        }
    }

    @Test func `Both virtual IPs of a stable name map to all serving tasks`() {
        var endpoints = [21, 22, 23].map { number in
            Example.endpoint(Example.shop, task: number, node: Example.node, third: 1, isServing: number < 23)
        }
        for index in endpoints.indices { endpoints[index].virtualIPs = [web, log] }
        let tasks = Set(endpoints.prefix(2).map(\.address))
        #expect(VirtualIPTable(endpoints).tasks == [web: tasks, log: tasks])
        var idle = service(web)
        idle.virtualIPs.append(log)
        #expect(VirtualIPTable([], services: [idle]).tasks == [web: [], log: []])
    }

    @Test func `A service without a virtual IP gets no rules`() {
        var idle = service(log)
        idle.virtualIPs = []
        #expect(table(web: [], services: [idle]).isEmpty)
        #expect(table(web: [], services: [idle, service(web)]).tasks == [web: []])
    }

    @Test func `A removed virtual IP keeps working until a task takes its address`() {
        let former = table(web: [(21, true), (22, true)])
        var now = [(21, true), (22, false)].map {
            Example.endpoint(Example.shop, task: $0, node: Example.node, third: 1, isServing: $1)
        }
        #expect(VirtualIPTable(now, after: former).tasks == [web: [IPv4Address(10, 0, 1, 21)]])
        // A task now has the former virtual IP as its address.
        now.append(Example.endpoint(Example.shop, task: 5, node: Example.node, third: 1))
        #expect(VirtualIPTable(now, after: former).isEmpty)
    }

    @Test func `UDP flows to a task that no longer serves are stale`() {
        func flow(to receiver: IPv4Address, asked: IPv4Address, isRedirected: Bool = true) -> TrackedFlow {
            TrackedFlow(
                transport: TrackedFlow.udp, source: .init(address: IPv4Address(10, 0, 1, 9), port: 4000),
                destination: .init(address: asked, port: 514), receiver: .init(address: receiver, port: 514),
                isAnswered: true, isRedirected: isRedirected)
        }
        let (stays, goes) = (IPv4Address(10, 0, 1, 21), IPv4Address(10, 0, 1, 22))
        let former = table(web: [(21, true), (22, true)])
        let now = table(web: [(21, true), (22, false), (23, true)])
        #expect(now.strands(flowsOf: former) && !former.strands(flowsOf: table(web: [(21, true)])))
        #expect(now.strands(flowsOf: VirtualIPTable()), "a flow may have begun without rules")
        #expect(now.isStale(flow(to: goes, asked: web), former: former))
        #expect(!now.isStale(flow(to: stays, asked: web), former: former))
        // The flow started before the rules existed.
        #expect(now.isStale(flow(to: web, asked: web, isRedirected: false), former: former))
        // The flow does not go through the virtual IP.
        #expect(!now.isStale(flow(to: goes, asked: goes, isRedirected: false), former: former))
        // The service was removed, and a task may now have its address.
        #expect(VirtualIPTable().isStale(flow(to: goes, asked: web), former: former))
        #expect(!VirtualIPTable().isStale(flow(to: web, asked: web, isRedirected: false), former: former))
    }

    /// A node that loses power does not close its connections.
    @Test func `Established connections become stale only when their task ends or its node is lost and silent`() {
        func connection(to host: UInt8, isAnswered: Bool = true) -> TrackedFlow {
            TrackedFlow(
                transport: TrackedFlow.tcp, source: .init(address: IPv4Address(10, 0, 1, 9), port: 4000),
                destination: .init(address: web, port: 80),
                receiver: .init(address: IPv4Address(10, 0, 1, host), port: 80),
                isAnswered: isAnswered, isRedirected: true)
        }
        let former = table(web: [(21, true), (22, true)])
        let leaving = table(web: [(21, true), (22, false)])
        #expect(
            !leaving.isStale(connection(to: 22), former: former), "it is told to stop, and finishes what it has begun")
        #expect(leaving.isStale(connection(to: 22, isAnswered: false), former: former))
        let ended = table(web: [(21, true)])
        #expect(ended.strands(flowsOf: leaving) && ended.hasEnded(containersOf: leaving))
        #expect(
            ended.isStale(connection(to: 22), former: leaving) && !ended.isStale(connection(to: 21), former: leaving))
        // The task's node responds neither to the managers nor to this node.
        var endpoints = [21, 22].map { Example.endpoint(Example.shop, task: $0, node: Example.node, third: 1) }
        endpoints[1].node = Example.other
        endpoints[1].isLost = true
        for index in endpoints.indices { endpoints[index].virtualIPs = [web] }
        let lost = VirtualIPTable(endpoints)
        #expect(!lost.isStale(connection(to: 22), former: former), "the managers alone have lost it")
        let silent = VirtualIPTable(endpoints, silent: [Example.other])
        #expect(silent.strands(flowsOf: lost) && silent.hasEnded(containersOf: lost))
        #expect(silent.isStale(connection(to: 22), former: lost) && !silent.isStale(connection(to: 21), former: lost))
        endpoints[1].isLost = false
        #expect(VirtualIPTable(endpoints, silent: [Example.other]) == VirtualIPTable(endpoints), "it is back")
        // The service loses its virtual IP, and its tasks keep running.
        let direct = VirtualIPTable([Example.endpoint(Example.shop, task: 22, node: Example.node, third: 1)])
        #expect(!direct.isStale(connection(to: 22), former: former))
    }
}

extension VirtualIPRules {
    fileprivate func following(_ table: VirtualIPTable) -> String {
        var copy = self
        return copy.follow(table)
    }
}

extension AddressFamily {
    fileprivate func text(_ address: IPv4Address, _ subnet: DualSubnet) -> String {
        self == .ipv4 ? address.description : subnet.address(of: address).description
    }
}

/// A model of how nft(8) applies commands to one table of service rules, including the kernel's errors.
private struct FirewallModel {
    struct Refusal: Error { var line: String }

    private var collections: [String: [String: String]] = [:]
    private var chains: [String: [String]] = [:]

    /// The task addresses that each virtual IP is translated to.
    var targets: [String: Set<String>] {
        var found: [String: Set<String>] = [:]
        for key in (collections["idle"] ?? [:]).keys { found[key] = [] }
        for (key, verdict) in collections["services"] ?? [:] {
            guard let chain = verdict.split(separator: " ").last,
                let rule = chains[String(chain)]?.first?.split(separator: " "),
                let count = rule.firstIndex(of: "mod").flatMap({ Int(rule[$0 + 1]) })
            else { continue }
            found[key] = Set((0..<count).compactMap { collections["tasks"]?["\(key) . \($0)"] })
        }
        return found
    }

    mutating func apply(_ commands: String) throws {
        for line in commands.split(separator: "\n").map(String.init) {
            let words = line.split(separator: " ", maxSplits: 5).map(String.init)
            let rest = words.count > 5 ? words[5] : ""
            switch (words[0], words[1]) {
            case ("add", "table"): break
            case ("delete", "table"): (collections, chains) = ([:], [:])
            case ("add", "map"), ("add", "set"): collections[words[4]] = [:]
            case ("add", "chain"): chains[words[4]] = chains[words[4]] ?? []
            case ("add", "rule"):
                guard chains[words[4]] != nil else { throw Refusal(line: line) }
                chains[words[4]]?.append(rest)
            case ("flush", "chain"): chains[words[4]] = []
            case ("delete", "chain"):
                let isUsed = collections["services"]?.values.contains("jump \(words[4])") ?? false
                guard chains.removeValue(forKey: words[4]) == [], !isUsed else { throw Refusal(line: line) }
            case (let verb, "element"):
                for element in rest.dropFirst(2).dropLast(2).split(separator: ", ") {
                    let parts = element.split(separator: " : ").map(String.init)
                    let former = collections[words[4]]?.removeValue(forKey: parts[0])
                    guard (former != nil) == (verb == "delete") else { throw Refusal(line: line) }
                    if verb == "add" { collections[words[4]]?[parts[0]] = parts.count > 1 ? parts[1] : "" }
                }
            default: throw Refusal(line: line)
            }
        }
    }
}
