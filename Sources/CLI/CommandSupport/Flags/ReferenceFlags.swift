package import DockerSchema
import SwarmClient

/// `--secret` and `--config`: `NAME`, or `source=NAME,target=PATH,uid=,gid=,mode=0400`.
package enum FileFlag {
    static func parse(_ text: String, defaultTarget: (String) -> String) throws -> (source: String, Docker.FileTarget) {
        guard text.contains("=") else {
            return (text, Docker.FileTarget(Name: defaultTarget(text), UID: "0", GID: "0", Mode: 0o444))
        }
        var source = ""
        var file = Docker.FileTarget(UID: "0", GID: "0", Mode: 0o444)
        for (key, value) in try FlagValue.fields(text) {
            switch key {
            case "source", "src": source = value
            case "target": file.Name = value
            case "uid": file.UID = value
            case "gid": file.GID = value
            case "mode":
                guard let mode = UInt32(value, radix: 8) else {
                    throw CommandFailure("\"\(text)\": mode \"\(value)\" is not octal")
                }
                file.Mode = mode
            default: throw CommandFailure("\"\(text)\": \"\(key)\" is not known")
            }
        }
        guard !source.isEmpty else { throw CommandFailure("\"\(text)\": source is missing") }
        file.Name = file.Name ?? defaultTarget(source)
        return (source, file)
    }

    package static func secret(_ text: String) throws -> Docker.SecretReference {
        let (source, file) = try parse(text) { $0 }
        return Docker.SecretReference(File: file, SecretName: source)
    }

    package static func config(_ text: String) throws -> Docker.ConfigReference {
        let (source, file) = try parse(text) { "/" + $0 }
        return Docker.ConfigReference(File: file, ConfigName: source)
    }
}

/// `--network`: `NAME`, or `name=NAME,alias=A,ip=ADDRESS`, also without the first `name=`.
package enum NetworkFlag {
    package static func parse(_ text: String) throws -> Docker.NetworkAttachmentConfig {
        guard text.contains("=") else { return Docker.NetworkAttachmentConfig(Target: text) }
        var network = Docker.NetworkAttachmentConfig()
        for (key, value) in try FlagValue.fields(text, first: "name") {
            switch key {
            case "name": network.Target = value
            case "alias": network.Aliases = (network.Aliases ?? []) + [value]
            case "ip": network.IPv4Address = value
            default: throw CommandFailure("network \"\(text)\": \"\(key)\" is none of name, alias and ip")
            }
        }
        guard network.Target?.isEmpty == false else {
            throw CommandFailure("network \"\(text)\": the name is missing: name=NAME")
        }
        return network
    }
}

/// `--ulimit NAME=SOFT[:HARD]`.
package enum UlimitFlag {
    package static func parse(_ text: String) throws -> Docker.Ulimit {
        guard let limit = Docker.Ulimit(parsing: text) else {
            throw CommandFailure("ulimit \"\(text)\" is not NAME=SOFT[:HARD]")
        }
        return limit
    }
}

/// `--placement-pref spread=node.labels.zone`.
package enum PlacementFlag {
    package static func parse(_ text: String) throws -> Docker.PlacementPreference {
        let (strategy, value) = try FlagValue.pair(text)
        guard strategy == "spread", !value.isEmpty else {
            throw CommandFailure("placement preference \"\(text)\" is not spread=LABEL")
        }
        return Docker.PlacementPreference(Spread: Docker.SpreadPreference(SpreadDescriptor: value))
    }
}

/// `--generic-resource gpu=2`.
package enum GenericResourceFlag {
    package static func parse(_ text: String) throws -> Docker.GenericResource {
        let (kind, value) = try FlagValue.pair(text)
        if let reason = FlagValue.refusal(ofRelative: value) {
            throw CommandFailure("generic resource \"\(text)\": \(reason)")
        }
        guard let count = Int64(value), count >= 0 else {
            throw CommandFailure("generic resource \"\(text)\" is not KIND=NUMBER")
        }
        return Docker.GenericResource(DiscreteResourceSpec: Docker.DiscreteGenericResource(Kind: kind, Value: count))
    }

    package static func kind(_ resource: Docker.GenericResource) -> String {
        resource.DiscreteResourceSpec?.Kind ?? resource.NamedResourceSpec?.Kind ?? ""
    }
}

/// `--host NAME:ADDRESS`, as a line of /etc/hosts.
package enum HostFlag {
    package static func parse(_ text: String) throws -> String {
        let host = try entry(text)
        return "\(host.address) \(host.name)"
    }

    /// Splits `NAME:ADDRESS` or `NAME=ADDRESS`. The address is not validated, and may be `host-gateway`.
    package static func entry(_ text: String) throws -> (name: String, address: String) {
        let parts = text.split(maxSplits: 1) { ":=".contains($0) }.map(String.init)
        guard parts.count == 2 else { throw CommandFailure("host \"\(text)\" is not NAME:ADDRESS") }
        let isBracketed = parts[1].hasPrefix("[") && parts[1].hasSuffix("]")
        return (parts[0], isBracketed ? String(parts[1].dropFirst().dropLast()) : parts[1])
    }
}
