package import DockerSchema
import SwarmClient

/// `--device HOST[:CONTAINER][:rwm]`, where a trailing `*` matches by prefix; or a CDI name, `nvidia.com/gpu=all`.
package enum DeviceFlag {
    package static func parse(_ text: String, _ surroundings: Surroundings) throws -> [Docker.DeviceMapping] {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        guard (1...3).contains(parts.count), parts.allSatisfy({ !$0.isEmpty }) else {
            throw CommandFailure("device \"\(text)\" is not HOST-PATH[:CONTAINER-PATH][:rwm]")
        }
        let hasAccess = parts.count == 3 || parts.count == 2 && isAccess(parts[1])
        let access = hasAccess ? parts[parts.count - 1] : "rwm"
        guard isAccess(access) else {
            throw CommandFailure("device \"\(text)\": \"\(access)\" may only contain r, w and m")
        }
        let target = parts.count - (hasAccess ? 1 : 0) == 2 ? parts[1] : nil
        guard parts[0].hasPrefix("/"), target?.hasPrefix("/") != false else {
            throw CommandFailure("device \"\(text)\" is not an absolute path")
        }
        guard parts[0].hasSuffix("*") else { return [mapping(parts[0], target ?? parts[0], access)] }
        guard target == nil else {
            throw CommandFailure("device \"\(text)\": several devices cannot have the same path in the container")
        }
        return try matches(parts[0].dropLast(), text, surroundings).map { mapping($0, $0, access) }
    }

    /// A device's name in the Container Device Interface: `VENDOR/CLASS=NAME`.
    package static func isQualifiedName(_ text: String) -> Bool {
        guard !text.hasPrefix("/"), let equals = text.firstIndex(of: "=") else { return false }
        return text[..<equals].split(separator: "/", omittingEmptySubsequences: false).count == 2
            && text.index(after: equals) != text.endIndex
    }

    private static func matches(
        _ prefix: Substring, _ text: String, _ surroundings: Surroundings
    ) throws -> [String] {
        let folder = String(prefix[...(prefix.lastIndex(of: "/") ?? prefix.startIndex)])
        let found = try surroundings.devices(folder).map { folder + $0 }.filter { $0.hasPrefix(prefix) }
        guard !found.isEmpty else { throw CommandFailure("device \"\(text)\": no such device on this machine") }
        return found
    }

    private static func mapping(_ host: String, _ container: String, _ access: String) -> Docker.DeviceMapping {
        var mapping = Docker.DeviceMapping()
        mapping.PathOnHost = host
        mapping.PathInContainer = container
        mapping.CgroupPermissions = access
        return mapping
    }

    private static func isAccess(_ text: String) -> Bool {
        !text.isEmpty && text.allSatisfy { "rwm".contains($0) } && Set(text).count == text.count
    }
}

/// `--gpus all`, `--gpus 2` or `--gpus '"device=0,1",capabilities=compute'`.
package enum GPUFlag {
    /// The requests of `--gpus`, and of the CDI names among the values of `--device`.
    package static func requests(_ gpus: [String], devices: [String]) throws -> [Docker.DeviceRequest] {
        var named = Docker.DeviceRequest()
        named.Driver = "cdi"
        named.DeviceIDs = devices.filter(DeviceFlag.isQualifiedName).nonEmptyList
        return try gpus.map(parse) + (named.DeviceIDs == nil ? [] : [named])
    }

    private static func parse(_ text: String) throws -> Docker.DeviceRequest {
        var request = Docker.DeviceRequest()
        var capabilities: [String] = []
        for field in FlagValue.separated(text) {
            let parts = field.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            guard parts.count == 2 else {
                request.Count = try count(field, text)
                continue
            }
            let list = parts[1].split(separator: ",").map(String.init)
            switch parts[0] {
            case "driver": request.Driver = parts[1]
            case "count": request.Count = try count(parts[1], text)
            case "device": request.DeviceIDs = list
            case "capabilities": capabilities = list
            case "options": request.Options = try FlagValue.pairs(list)
            default: throw CommandFailure("gpus \"\(text)\": \"\(parts[0])\" is not known")
            }
        }
        if request.Count == nil, request.DeviceIDs == nil { request.Count = 1 }
        request.Capabilities = [capabilities + ["gpu"]]
        return request
    }

    private static func count(_ text: String, _ whole: String) throws -> Int {
        if text == "all" { return -1 }
        guard let count = Int(text) else {
            throw CommandFailure("gpus \"\(whole)\": \"\(text)\" is neither a number nor all")
        }
        return count
    }
}

/// `--device-read-bps /dev/sda:1mb` and similar options.
package enum DeviceLimitFlag {
    package static func bytes(_ text: String) throws -> Docker.ThrottleDevice {
        let (path, value) = try parts(text)
        return throttle(path, UInt64(try FlagValue.bytes(value)))
    }

    package static func operations(_ text: String) throws -> Docker.ThrottleDevice {
        let (path, value) = try parts(text)
        guard let rate = UInt64(value) else { throw CommandFailure("\"\(text)\" is not DEVICE:NUMBER") }
        return throttle(path, rate)
    }

    package static func weight(_ text: String) throws -> Docker.WeightDevice {
        let (path, value) = try parts(text)
        guard let weight = UInt16(value), weight == 0 || (10...1000).contains(weight) else {
            throw CommandFailure("\"\(text)\" is not DEVICE:WEIGHT with a weight from 10 to 1000")
        }
        var device = Docker.WeightDevice()
        device.Path = path
        device.Weight = weight
        return device
    }

    private static func throttle(_ path: String, _ rate: UInt64) -> Docker.ThrottleDevice {
        var device = Docker.ThrottleDevice()
        device.Path = path
        device.Rate = rate
        return device
    }

    private static func parts(_ text: String) throws -> (path: String, value: String) {
        let parts = text.split(separator: ":", maxSplits: 1).map(String.init)
        guard parts.count == 2, parts[0].hasPrefix("/dev/") else {
            throw CommandFailure("\"\(text)\" is not like /dev/sda:LIMIT")
        }
        return (parts[0], parts[1])
    }
}
