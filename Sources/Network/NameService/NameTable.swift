public import Primitives

/// The DNS names of one network and their addresses.
public struct NameTable: Hashable, Sendable {
    /// One container's address and names in the network.
    public struct Entry: Hashable, Sendable {
        public var address: IPv4Address
        /// Names shared with the service's other tasks. They resolve to this task only while it is serving.
        public var sharedNames: [String]
        /// If not empty, the shared names resolve to these addresses instead, round robin.
        public var virtualIPs: [IPv4Address]
        /// Names that resolve to the task's own address even if there are virtual IPs. They include the task only while
        /// it is serving, unless ``isFoundBefore`` is set.
        public var taskNames: [String]
        /// Whether ``taskNames`` resolve to the task before it is serving, so that its peers can discover it.
        public var isFoundBefore: Bool
        /// Names of this container alone. They resolve as long as it runs, because its peers look it up before it is
        /// serving. A host name that serving tasks have too resolves to those.
        public var ownNames: [String]
        /// The name for reverse lookups.
        public var reverseName: String
        /// The stack of its service; empty if there is none.
        public var stack: String
        public var isServing: Bool
        /// Whether the task has only its own names left, and will never serve again.
        public var isStopping = false
        /// Whether its service is in a quorum.
        public var isMember = false

        /// - Parameter ownNames: names besides the task's name; empty while its container is not running. If they
        ///   include `tasks.SERVICE`, that name also resolves to the task before it is serving.
        public init(
            address: IPv4Address, service: String, task: String, aliases: [String], isServing: Bool,
            ownNames: [String] = [], stack: String = "", virtualIPs: [IPv4Address] = [], isStopping: Bool = false,
            isMember: Bool = false
        ) {
            self.isMember = isMember
            self.isStopping = isStopping
            self.address = address
            sharedNames = [service] + aliases
            let ofAll = "tasks." + service
            taskNames = sharedNames.map { "tasks." + $0 } + (ownNames.isEmpty ? [task] : [])
            isFoundBefore = ownNames.contains(ofAll)
            self.ownNames = ownNames.isEmpty ? [] : [task] + ownNames.filter { $0 != ofAll }
            self.virtualIPs = virtualIPs
            self.stack = stack
            self.isServing = isServing
            reverseName = task
        }

        /// An entry for a plain container. The first name is also used for reverse lookups.
        public init(address: IPv4Address, names: [String]) {
            self.address = address
            sharedNames = names
            virtualIPs = []
            taskNames = []
            isFoundBefore = false
            ownNames = []
            stack = ""
            isServing = true
            reverseName = names.first ?? ""
        }

        fileprivate var isUnready: Bool { !isServing && !isStopping && !ownNames.isEmpty }
        /// The task's name without its id, which all tasks of one replica share.
        fileprivate var slot: Substring { reverseName[..<(reverseName.lastIndex(of: ".") ?? reverseName.endIndex)] }
    }

    /// A service in the network. Its names exist even while it has no tasks.
    public struct Service: Hashable, Sendable {
        public var name: String
        public var aliases: [String]
        /// Empty if the service is in no stack.
        public var stack: String
        /// The addresses that its names resolve to, round robin. If empty, they resolve to its tasks.
        public var virtualIPs: [IPv4Address]
        /// The host names of replicas that keep their addresses. They resolve also while those have no running task.
        public var slotNames: [String: IPv4Address]

        public init(
            name: String, aliases: [String] = [], stack: String = "", virtualIPs: [IPv4Address] = [],
            slotNames: [String: IPv4Address] = [:]
        ) {
            self.slotNames = slotNames
            self.name = name
            self.aliases = aliases
            self.stack = stack
            self.virtualIPs = virtualIPs
        }
    }

    /// The kinds of names, in order of precedence: a service's name wins over a container with the same name.
    enum Kind: Hashable, Sendable, CaseIterable {
        case service
        case container
    }

    /// The addresses of a name. They may be empty, which is different from an unknown name.
    struct Destination: Hashable, Sendable {
        var addresses: [IPv4Address]
        /// If false, the addresses are those of unready tasks, or the virtual IPs of services without a serving task.
        var isServing: Bool
    }

    /// The services whose unready tasks a client finds.
    public struct UnreadyAccess: Hashable, Sendable {
        public var ownService: String
        public var services: Set<String>

        public init(ownService: String, services: Set<String>) {
            (self.ownService, self.services) = (ownService, services)
        }
    }

    /// An unready task, which a name of its service leads to only with ``UnreadyAccess``.
    private struct UnreadyTask: Hashable, Sendable {
        var address: IPv4Address
        var service: String
        /// Whether the name is `tasks.SERVICE`, and not the service's own.
        var isListed: Bool
        /// Whether another task of its service serves.
        var isRelieved: Bool
    }

    private struct Target: Hashable, Sendable {
        struct Addresses: Hashable, Sendable {
            var serving: Set<IPv4Address> = []
            var idle: Set<IPv4Address> = []

            mutating func insert(_ address: IPv4Address, isServing: Bool) {
                if isServing { serving.insert(address) } else { idle.insert(address) }
            }

            var count: Int { serving.count + idle.count }

            /// If services share a name, those without a serving task are left out as long as another one is serving.
            var destination: Destination {
                Destination(addresses: (serving.isEmpty ? idle : serving).sorted(), isServing: !serving.isEmpty)
            }
        }

        var all = Addresses()
        var stacks: [String: Addresses] = [:]

        mutating func add(_ addresses: [IPv4Address], isServing: Bool = true, of stack: String) {
            if !stack.isEmpty, stacks[stack] == nil { stacks[stack] = Addresses() }
            for address in addresses {
                all.insert(address, isServing: isServing)
                stacks[stack]?.insert(address, isServing: isServing)
            }
        }
    }

    private struct Answer: Hashable, Sendable {
        var all: Destination
        /// The subset of `all` for each stack that has the name.
        var stacks: [String: Destination]

        init(_ target: Target) {
            let common = target.all.destination
            all = common
            // Usually there is only one stack, which then shares the common array.
            stacks = target.stacks.mapValues { $0.count == target.all.count ? common : $0.destination }
        }
    }

    private var answers: [Kind: [String: Answer]] = [:]
    private var names: [IPv4Address: String] = [:]
    /// The stacks in which a member of a quorum has the host name.
    private var memberStacks: [String: Set<String>] = [:]
    private var unready: [String: [UnreadyTask]] = [:]
    /// The virtual IPs that lead to the tasks of several replicas, and the addresses of containers.
    private var rotated: Set<IPv4Address> = []
    /// Nil if the network is IPv4 only.
    private let dualSubnet: DualSubnet?
    /// IPv6 addresses that are not derived from the container's IPv4 address.
    private let givenIPv6: [IPv4Address: IPv6Address]
    /// Whether the network has no external access.
    public let isInternal: Bool
    /// Whether the names resolve only through links, as in Docker's `bridge`.
    let isHidden: Bool
    /// An optional suffix of every name: `web.shop` is `web` in the network `shop`, regardless of other networks.
    private let suffix: String

    /// `networkName` is appended to reverse names, as in Docker: `TASK.NETWORK`.
    public init(
        _ entries: [Entry] = [], services all: [Service] = [], networkName: String = "",
        isInternal: Bool = false, isHidden: Bool = false, dualSubnet: DualSubnet? = nil,
        givenIPv6: [IPv4Address: IPv6Address] = [:]
    ) {
        self.dualSubnet = dualSubnet
        self.givenIPv6 = givenIPv6
        self.isInternal = isInternal
        self.isHidden = isHidden
        suffix = networkName.isEmpty ? "" : "." + networkName.lowercased()
        var services: [String: Target] = [:]
        var containers: [String: Target] = [:]
        func qualified(_ name: String) -> String { networkName.isEmpty ? name : name + "." + networkName }
        for entry in entries {
            names[entry.address] = qualified(entry.reverseName)
            for address in entry.virtualIPs { names[address] = qualified(entry.sharedNames.first ?? "") }
            let found = entry.isServing || entry.isFoundBefore ? [entry.address] : []
            let shared = entry.virtualIPs.isEmpty ? [entry.address] : entry.virtualIPs
            for name in entry.sharedNames {
                services[name.lowercased(), default: Target()]
                    .add(entry.isServing ? shared : [], of: entry.stack)
            }
            for name in entry.taskNames {
                services[name.lowercased(), default: Target()].add(found, of: entry.stack)
            }
            for name in entry.ownNames {
                if entry.isMember { memberStacks[name.lowercased(), default: []].insert(entry.stack) }
                containers[name.lowercased(), default: Target()]
                    .add([entry.address], isServing: entry.isServing, of: entry.stack)
            }
        }
        let hasSlotNames = all.contains { !$0.slotNames.isEmpty }
        let users = hasSlotNames ? Dictionary(entries.map { ($0.address, $0.sharedNames.first ?? "") }) { $1 } : [:]
        let members = Set(entries.filter(\.isMember).compactMap(\.sharedNames.first))
        for service in all {
            // In a full network, another service's task may have got the address.
            for (name, address) in service.slotNames where users[address] ?? service.name == service.name {
                if members.contains(service.name) { memberStacks[name.lowercased(), default: []].insert(service.stack) }
                containers[name.lowercased(), default: Target()].add([address], isServing: false, of: service.stack)
            }
            for address in service.virtualIPs { names[address] = qualified(service.name) }
            for name in [service.name] + service.aliases {
                let name = name.lowercased()
                services[name, default: Target()].add(service.virtualIPs, isServing: false, of: service.stack)
                services["tasks." + name, default: Target()].add([], of: service.stack)
            }
        }
        answers = [.service: services.mapValues(Answer.init), .container: containers.mapValues(Answer.init)]
        noteUnready(among: entries)
        noteRotation(of: entries)
    }

    private mutating func noteUnready(among entries: [Entry]) {
        guard entries.contains(where: \.isUnready) else { return }
        let served = Set(entries.filter(\.isServing).compactMap(\.sharedNames.first))
        for entry in entries where entry.isUnready {
            let service = entry.sharedNames.first ?? ""
            var task = UnreadyTask(
                address: entry.address, service: service, isListed: true, isRelieved: served.contains(service))
            for name in entry.taskNames { unready[name.lowercased(), default: []].append(task) }
            // The rules in the client's namespace decide where a virtual IP leads.
            guard entry.virtualIPs.isEmpty else { continue }
            task.isListed = false
            for name in entry.sharedNames { unready[name.lowercased(), default: []].append(task) }
        }
    }

    private mutating func noteRotation(of entries: [Entry]) {
        var slots: [IPv4Address: Substring] = [:]
        for entry in entries {
            rotated.insert(entry.address)
            for address in entry.virtualIPs
            where slots.updateValue(entry.slot, forKey: address) ?? entry.slot != entry.slot {
                rotated.insert(address)
            }
        }
    }

    /// Whether the addresses are all virtual IPs of one service with at most one replica.
    func leadToOneReplica(_ addresses: [IPv4Address]) -> Bool {
        guard let service = addresses.first.flatMap({ names[$0] }) else { return false }
        return addresses.allSatisfy { !rotated.contains($0) && names[$0] == service }
    }

    /// Returns nil if the name is not in this network, or not in that stack.
    ///
    /// - Parameter stack: restricts the lookup to a stack's services; nil means all.
    func destination(
        of name: String, _ kind: Kind = .service, in stack: String? = nil, isLinked: Bool = false
    ) -> Destination? {
        if isHidden && !isLinked { return nil }
        guard let found = answers[kind].flatMap({ value(of: name, in: $0) }) else { return nil }
        guard let stack else { return found.all }
        return found.stacks[stack]
    }

    /// The addresses of `STACK-SERVICE-SLOT`, as Compose names a container. An only replica has its service's virtual
    /// IPs, which outlast its tasks.
    func addresses(ofComposeName name: String, in only: String?) -> [IPv4Address]? {
        let bare = name.hasSuffix(suffix) ? name.dropLast(suffix.count) : name[...]
        var parts = bare.split(separator: "-", omittingEmptySubsequences: false)
        guard parts.count > 2, let slot = UInt(parts.removeLast()) else { return nil }
        // The names of stacks and services may have hyphens too.
        for cut in 1..<parts.count {
            let stack = parts[..<cut].joined(separator: "-")
            let service = stack + "_" + parts[cut...].joined(separator: "-")
            guard only ?? stack == stack, let shared = destination(of: service, in: stack)?.addresses else { continue }
            if slot == 1, leadToOneReplica(shared) { return shared }
            let prefix = "\(service).\(slot)."
            let tasks = (answers[.container] ?? [:]).compactMap { $0.hasPrefix(prefix) ? $1.stacks[stack] : nil }
            let serving = tasks.filter(\.isServing)
            if !tasks.isEmpty { return (serving.isEmpty ? tasks : serving).flatMap(\.addresses).sorted() }
        }
        return nil
    }

    func hasMember(named name: String, in stack: String) -> Bool {
        !isHidden && value(of: name, in: memberStacks)?.contains(stack) == true
    }

    /// Adds the unready tasks that a service's name leads to for this client: those of the accessible
    /// services that have no serving task, and for `tasks.SERVICE` all of its own service.
    func addUnready(to destination: inout Destination, of name: String, for access: UnreadyAccess) {
        let found = (value(of: name, in: unready) ?? []).filter { task in
            access.services.contains(task.service)
                && (task.isListed ? !task.isRelieved || task.service == access.ownService : !destination.isServing)
        }
        if !found.isEmpty { destination.addresses = Set(destination.addresses + found.map(\.address)).sorted() }
    }

    private func value<Value>(of name: String, in known: [String: Value]) -> Value? {
        let isQualified = !suffix.isEmpty && name.hasSuffix(suffix)
        return known[name] ?? (isQualified ? known[String(name.dropLast(suffix.count))] : nil)
    }

    func name(of address: IPAddress) -> String? {
        switch address {
        case .v4(let address): name(of: address)
        case .v6(let address):
            if let owner = givenIPv6.first(where: { $0.value == address })?.key {
                name(of: owner)
            } else {
                dualSubnet?.ipv4(of: address).flatMap { givenIPv6[$0] == nil ? name(of: $0) : nil }
            }
        }
    }

    /// The name for a reverse lookup. Always nil in a hidden network, where it would reveal other stacks' services.
    func name(of address: IPv4Address) -> String? { isHidden ? nil : names[address] }

    /// The IPv6 addresses that correspond to the given IPv4 addresses.
    func ipv6(of addresses: [IPv4Address]) -> [IPv6Address] {
        guard let dualSubnet else { return [] }
        return addresses.map { givenIPv6[$0] ?? dualSubnet.address(of: $0) }
    }
}
