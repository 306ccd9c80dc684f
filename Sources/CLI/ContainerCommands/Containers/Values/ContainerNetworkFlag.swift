import CommandSupport
import DockerSchema
import SwarmClient

/// `--network` of a container: `NAME`, `host`, `none`, `container:NAME`, or `name=NAME,alias=,ip=,ip6=,mac-address=,driver-opt=,gw-priority=`.
struct ContainerNetworkFlag: Hashable {
    var name: String
    var endpoint = Docker.EndpointSettings()

    init(_ text: String) throws {
        name = text
        guard text.contains("=") else {
            guard !text.isEmpty else { throw CommandFailure("network \"\" has no name") }
            return
        }
        name = ""
        for (key, value) in try FlagValue.fields(text, first: "name") {
            switch key {
            case "name": name = value
            case "alias": endpoint.Aliases = (endpoint.Aliases ?? []) + [value]
            case "ip": addresses { $0.IPv4Address = value }
            case "ip6": addresses { $0.IPv6Address = value }
            case "link-local-ip": addresses { $0.LinkLocalIPs = ($0.LinkLocalIPs ?? []) + [value] }
            case "mac-address": endpoint.MacAddress = try AddressText.hardware(value)
            case "driver-opt":
                let option = try FlagValue.pair(value)
                endpoint.DriverOpts = (endpoint.DriverOpts ?? [:]).merging([option.key: option.value]) { $1 }
            case "gw-priority":
                guard let priority = Int(value) else {
                    throw CommandFailure("network \"\(text)\": gw-priority \"\(value)\" is not a number")
                }
                endpoint.GwPriority = priority
            default: throw CommandFailure("network \"\(text)\": \"\(key)\" is not known")
            }
        }
        guard !name.isEmpty else { throw CommandFailure("network \"\(text)\": name is missing") }
    }

    /// Whether a user created the network, so that it supports DNS names and static addresses.
    var isUserDefined: Bool {
        !["default", "bridge", "host", "none"].contains(name) && !name.hasPrefix("container:")
    }

    mutating func addresses(_ change: (inout Docker.EndpointAddresses) -> Void) {
        var addresses = endpoint.IPAMConfig ?? Docker.EndpointAddresses()
        change(&addresses)
        endpoint.IPAMConfig = addresses
    }
}
