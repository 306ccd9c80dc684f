import ClusterModel
import Primitives

extension ServiceReader {
    /// The service's networks, or `default` if it names none. The service's key is an alias in each, except in the
    /// predefined networks.
    mutating func networks(_ field: Field?) throws(ComposeError) -> [NetworkUse] {
        var uses: [String: NetworkUse] = [:]
        var named: [(field: Field, name: String, settings: Field?)] = []
        if let field, case .map = field.element.content {
            for member in try field.members() { named.append((member, member.key, member)) }
        } else {
            for item in try field?.items() ?? [] { named.append((item, try item.nonEmptyText(), nil)) }
        }
        if named.isEmpty { named = [(service, StackReader.defaultNetwork, nil)] }
        for (field, name, settings) in named {
            guard let network = stack.networks[name] else {
                try stack.miss(
                    ComposeError(
                        "\(field.path): the network \"\(name)\" is not declared under networks", at: field.keyPlace))
                continue
            }
            let use = try use(of: network, settings)
            if uses[use.network] == nil { uses[use.network] = use }
        }
        checkInterfaces(named.compactMap { item in stack.networks[item.name].map { ($0, item.settings) } })
        return uses.values.sorted { $0.network < $1.network }
    }

    /// Warns about `interface_name` and `gw_priority`, unless a task is as they ask. Its interfaces are in the order of
    /// the networks' names, and the first one that is not internal has the default route.
    private mutating func checkInterfaces(_ uses: [(network: NetworkPlan, settings: Field?)]) {
        let all = uses.sorted { $0.network.name < $1.network.name }
        let own = all.map(\.network.name).filter { PredefinedNetwork(rawValue: $0) == nil }
        for (network, settings) in all {
            let interface = own.firstIndex(of: network.name).map { "eth\($0)" }
            guard let field = settings?.written("interface_name"), field.element.text != interface else { continue }
            let advice = interface.map { ": the interface is \($0), so write that here and in the program's settings" }
            stack.diagnostics.unsupported(field, advice: advice ?? "")
        }
        func priority(_ settings: Field?) -> Double { Double(settings?["gw_priority"]?.element.text ?? "") ?? 0 }
        let exits = all.filter { $0.network.spec?.isInternal != true }
        guard let actual = exits.first(where: { own.contains($0.network.name) }),
            let wanted = exits.max(by: { priority($0.settings) < priority($1.settings) }),
            priority(wanted.settings) > priority(actual.settings),
            let field = wanted.settings?.written("gw_priority") ?? actual.settings?["gw_priority"]
        else { return }
        stack.diagnostics.unsupported(
            field,
            advice: ": the default route is in \(actual.network.name), the first network by name. Write "
                + "`internal: true` for that network, or a `name` that sorts after \(wanted.network.name)")
    }

    private mutating func use(of network: NetworkPlan, _ settings: Field?) throws(ComposeError) -> NetworkUse {
        var use = NetworkUse(network: network.name, aliases: [])
        let predefined = PredefinedNetwork(rawValue: network.name)
        for setting in try settings?.members() ?? [] {
            switch setting.key {
            case "aliases":
                if let predefined, try !setting.texts().isEmpty {
                    throw setting.error("has no effect: containers have no names in the network \(predefined.rawValue)")
                }
                use.aliases = try setting.texts()
            case "ipv4_address":
                use.address = try address(setting, in: network)
                use.addressPlace = use.address == nil ? nil : setting.keyPlace
            case "mac_address":
                stack.diagnostics.unsupported(
                    setting, advice: ": it follows from the IP address, which ipv4_address sets")
            // Read by `checkInterfaces`.
            case "gw_priority", "interface_name": break
            default: stack.diagnostics.unsupported(setting)
            }
        }
        // Containers have no DNS names in the predefined networks.
        if predefined == nil { use.aliases.append(service.key) }
        var seen: Set<String> = []
        use.aliases = use.aliases.filter { seen.insert($0).inserted }
        return use
    }

    /// An unusable address is only a warning, so that existing files with such addresses still deploy.
    private mutating func address(_ field: Field, in network: NetworkPlan) throws(ComposeError) -> IPv4Address? {
        let text = try field.text()
        // An unset variable leaves the value empty.
        if text.isEmpty { return nil }
        guard let address = IPv4Address(text) else {
            ignore(field, because: "\"\(text)\" is not an IPv4 address")
            return nil
        }
        if case .created(let spec) = network, spec.subnet?.contains(address) != true {
            ignore(
                field,
                because: spec.subnet.map { "\(text) is not an address of \($0)" }
                    ?? "it needs a subnet: declare one that has \(text) in the network's ipam")
            return nil
        }
        return address
    }

    mutating func ignore(_ field: Field, because why: String) {
        stack.diagnostics.warn("\(field.path) is ignored: \(why)", at: field.keyPlace)
    }

    /// Rejects or drops conflicting network settings. The managers check them too, but cannot name the line in the
    /// file.
    mutating func checkNetworks() throws(ComposeError) {
        if let why = spec.reasonForSeveralTasks { try ignoreAddresses(because: why) }
        let predefined = uses.lazy.compactMap { PredefinedNetwork(rawValue: $0.network) }.first { $0 != .bridge }
        guard let name = predefined?.rawValue else { return }
        if uses.count > 1, let field = service["networks"] {
            throw field.error("contains the network \(name), which cannot be combined with others")
        }
        guard !spec.ports.isEmpty, let field = service["ports"] else { return }
        if service["network_mode"]?.element.isNull == false, service["networks"]?.element.isNull != false {
            // Docker also discards ports in this case.
            ignore(field, because: "the service is in the network mode \(name)")
            spec.ports = []
            return
        }
        if predefined == .loopback { throw field.error("cannot be published in the network none") }
        let advice = "ports are reachable at the node without this; remove them"
        if spec.ports.contains(where: { $0.mode == .ingress }) {
            throw field.error("cannot be published in the network host: \(advice)")
        }
        ignore(field, because: "in the network host \(advice)")
        spec.ports = []
    }

    private mutating func ignoreAddresses(because why: String) throws(ComposeError) {
        let places = Set(uses.compactMap(\.addressPlace))
        if places.isEmpty { return }
        for index in uses.indices { (uses[index].address, uses[index].addressPlace) = (nil, nil) }
        for network in try service["networks"]?.members() ?? [] {
            guard let field = network["ipv4_address"], places.contains(field.keyPlace) else { continue }
            ignore(field, because: "\(try field.text()) is for one task at a time, but \(why)")
        }
    }
}
