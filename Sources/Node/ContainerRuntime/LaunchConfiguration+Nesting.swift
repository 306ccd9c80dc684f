import Glibc
import LaunchProtocol
import LinuxSystem

extension LaunchConfiguration {
    /// Lowers the settings that root may not choose in an unprivileged container. The log names those of the user.
    mutating func fit(into outer: OuterNamespace) {
        var lowered: [String] = []
        for (index, limit) in process.limits.enumerated() {
            var own = rlimit()
            guard let number = limit.number, getrlimit(__rlimit_resource_t(number), &own) == 0 else { continue }
            let most = UInt64(own.rlim_max)
            guard limit.hard > most else { continue }
            process.limits[index] = ResourceLimit(name: limit.name, soft: min(limit.soft, most), hard: most)
            lowered.append("the ulimit \(limit.name) is \(most)")
        }
        let score = process.outOfMemoryScoreAdjustment
        if score < 0, let own = Container.outOfMemoryScore(of: getpid()), score < own {
            process.outOfMemoryScoreAdjustment = own
            lowered.append("oom_score_adj is \(own)")
        }
        for (index, parameter) in sysctls.enumerated() where parameter.key == "net.ipv4.ping_group_range" {
            let groups = parameter.value.split(whereSeparator: \.isWhitespace).compactMap { UInt32($0) }
            guard groups.count == 2 else { continue }
            sysctls[index] = KeyValue(parameter.key, "\(groups[0]) \(outer.groups.clamp(groups[1]))")
        }
        for setting in lowered {
            if !notice.isEmpty { notice += "\n" }
            notice += "swarmd: \(setting): the node is in an unprivileged container, whose host sets this limit"
        }
    }
}

/// Images of VPNs create /dev/net/tun themselves. The device is of no use without NET_ADMIN, so only that opens it.
extension ContainerConfiguration {
    private static let tun = LaunchDevice(path: "/dev/net/tun", isBlock: false, major: 10, minor: 200, mode: 0o666)

    var managesNetwork: Bool { capabilities.memberNames.contains("CAP_NET_ADMIN") }

    var tunRules: [DeviceRule] {
        managesNetwork ? [DeviceRule(.character, Self.tun.major, Self.tun.minor, .all)] : []
    }

    /// No user namespace allows mknod(2), so the device is already there.
    var tunDevices: [LaunchDevice] {
        let isGiven = OuterNamespace.current == nil ? hasUserNamespace : File.exists(Self.tun.path)
        return isGiven && managesNetwork ? [Self.tun] : []
    }
}
