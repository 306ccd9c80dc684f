import ClusterModel
import Primitives

/// The section `networks`.
extension StackReader {
    mutating func readNetworks(_ section: Field) throws(ComposeError) -> [String: NetworkPlan] {
        var networks: [String: NetworkPlan] = [:]
        for network in try section.members() where !network.key.hasPrefix("x-") {
            if let external = try externalName(network) {
                networks[network.key] = .external(name: external, place: network.keyPlace)
                continue
            }
            var spec = NetworkSpec(name: try objectName(network, kind: "network"), labels: labels())
            if PredefinedNetwork(rawValue: spec.name) != nil {
                throw ComposeError(
                    "\(network.path): the network \(spec.name) always exists: write external: true",
                    at: network.keyPlace)
            }
            // Read first, because an IPv6 subnet is used only if IPv6 is enabled.
            if let ipv6 = network["enable_ipv6"], try ipv6.bool() { spec.driverOptions[NetworkSpec.ipv6Option] = "" }
            for field in try network.members() {
                switch field.key {
                case "name", "external", "enable_ipv6": break
                case "driver":
                    if let driver = try optionalText(field), driver != "overlay" {
                        diagnostics.warn(
                            "\(field.path) \(driver) is not supported, overlay is used", at: field.keyPlace)
                    }
                case "internal": spec.isInternal = try field.bool()
                case "attachable": spec.isAttachable = try field.bool()
                case "labels": spec.labels = try labels(field)
                case "driver_opts": try readOptions(field, into: &spec)
                case "ipam": try readIPAM(field, into: &spec)
                default: diagnostics.unsupported(field)
                }
            }
            networks[network.key] = .created(spec)
        }
        return networks
    }

    /// Other options are only a warning: single-host files often have bridge options such as
    /// `com.docker.network.bridge.name`.
    private mutating func readOptions(_ options: Field, into spec: inout NetworkSpec) throws(ComposeError) {
        for pair in try options.pairs() {
            switch pair.key {
            case "encrypted": spec.driverOptions[pair.key] = pair.value ?? ""
            case NetworkSpec.mtuOption:
                let text = pair.value ?? ""
                guard UInt16(text).map(NetworkSpec.mtus.contains) == true else {
                    throw pair.field.error(
                        "must be a number from \(NetworkSpec.mtus.lowerBound) to \(NetworkSpec.mtus.upperBound), not \"\(text)\""
                    )
                }
                spec.driverOptions[pair.key] = text
            default:
                diagnostics.warn(
                    "\(options.path): the option \(pair.key) is not supported and ignored", at: pair.field.keyPlace)
            }
        }
    }

    private mutating func readIPAM(_ ipam: Field, into spec: inout NetworkSpec) throws(ComposeError) {
        for field in try ipam.members() {
            switch field.key {
            case "driver":
                if let driver = try optionalText(field), driver != "default" {
                    diagnostics.warn("\(field.path) \(driver) is not supported, default is used", at: field.keyPlace)
                }
            case "config":
                for item in try field.items() { try readSubnet(item, into: &spec) }
            default: diagnostics.unsupported(field)
            }
        }
    }

    private mutating func readSubnet(_ item: Field, into spec: inout NetworkSpec) throws(ComposeError) {
        guard let field = item["subnet"] else {
            for other in try item.members() where !other.key.hasPrefix("x-") {
                diagnostics.warn("\(other.path) has no effect without a subnet", at: other.keyPlace)
            }
            return
        }
        let text = try field.text()
        if let subnet = IPv6Network(text) {
            guard spec.hasIPv6 else {
                diagnostics.warn("\(field.path) \(text) is ignored without enable_ipv6", at: field.keyPlace)
                return
            }
            spec.ipv6Subnet = subnet
            // The IPv6 gateway is the subnet's first address, unless the IPv4 gateway is not the first of its subnet.
            let gateway = IPv6Address(value: subnet.address.value + 1)
            for other in try item.members() where other.key != "subnet" {
                if other.key == "gateway", IPv6Address(try other.text()) == gateway { continue }
                diagnostics.unsupported(other)
            }
            return
        }
        guard let subnet = IPv4Network(text) else {
            throw field.error("\"\(text)\" is not a network such as 10.1.0.0/24")
        }
        guard subnet.prefixLength <= NetworkSpec.greatestPrefixLength else {
            throw field.error(
                "\(text) is too small for a gateway and a task: use /\(NetworkSpec.greatestPrefixLength) or larger")
        }
        guard spec.subnet == nil else {
            diagnostics.warn("\(field.path) \(text) is ignored: a network has one subnet", at: field.keyPlace)
            return
        }
        spec.subnet = subnet
        for other in try item.members() where !other.element.isNull {
            switch other.key {
            case "subnet": break
            case "gateway": spec.gateway = try address(other, in: subnet)
            case "ip_range":
                let text = try other.text()
                guard let range = IPv4Network(text), subnet.contains(range.address),
                    range.prefixLength >= subnet.prefixLength
                else { throw other.error("\"\(text)\" is not a part of \(subnet)") }
                spec.range = range
            case "aux_addresses":
                for member in try other.members() { spec.reserved[member.key] = try address(member, in: subnet) }
            default: diagnostics.unsupported(other)
            }
        }
    }

    private func address(_ field: Field, in subnet: IPv4Network) throws(ComposeError) -> IPv4Address {
        let text = try field.text()
        guard let address = IPv4Address(text), subnet.contains(address) else {
            throw field.error("\"\(text)\" is not an address of \(subnet)")
        }
        return address
    }
}
