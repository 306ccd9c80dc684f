public import ClusterModel

extension RandomObjects {
    public mutating func hostSettings() -> HostSettings {
        var host = HostSettings()
        host.isPrivileged = flag()
        host.devices = list { HostDevice(path: $0.text(), target: $0.text(), access: $0.deviceAccess()) }
        host.devicePermissions = list { made in
            DevicePermission(
                made.pick(), major: made.maybe { $0.number() }, minor: made.maybe { $0.number() },
                access: made.deviceAccess())
        }
        host.deviceRequests = list { $0.deviceRequest() }
        host.sharesProcesses = flag()
        host.sharesHostname = flag()
        host.interProcess = pick()
        host.sharedMemoryBytes = number()
        host.systemCalls =
            switch Int.random(in: 0..<3, using: &random) {
            case 0: .usual
            case 1: .all
            default: .profile(text())
            }
        host.appArmorProfile = text()
        host.maskedPaths = maybe { $0.texts() }
        host.readOnlyPaths = maybe { $0.texts() }
        host.cpuShares = number()
        host.cpuQuota = number()
        host.cpuPeriod = number()
        host.realtimeRuntime = number()
        host.realtimePeriod = number()
        host.cpus = text()
        host.memoryNodes = text()
        host.swappiness = maybe { $0.number() }
        host.survivesOutOfMemory = flag()
        host.blockWeight = number()
        host.blockLimits = list { BlockLimit($0.pick(), path: $0.text(), value: $0.number()) }
        host.cgroupParent = text()
        return host
    }

    private mutating func deviceRequest() -> DeviceRequest {
        let choices: [DeviceRequest.Choice] = [
            .all, .visible, .first(count: UInt32.random(in: 1...8, using: &random)), .named([text()] + texts()),
        ]
        return DeviceRequest(kind: text(), choice: choices[Int.random(in: choices.indices, using: &random)])
    }

    private mutating func deviceAccess() -> DeviceAccess {
        DeviceAccess(rawValue: UInt8.random(in: 0...DeviceAccess.all.rawValue, using: &random))
    }
}
