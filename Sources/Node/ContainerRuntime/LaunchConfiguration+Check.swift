import LaunchProtocol
import LinuxSystem
import Primitives

/// Validation that is independent of the image. Errors use the field names of Docker's API.
extension LaunchConfiguration {
    func checkFields() throws(Failure) {
        try checkNames()
        try checkUsers()
        try checkParameters()
        try checkLimits()
        try checkDevices()
    }

    private static func refuse(_ field: String, _ text: String) -> Failure {
        Failure(.invalidArgument, "\(field): \(text)")
    }

    private func checkNames() throws(Failure) {
        for (field, name) in [("Hostname", hostname), ("Domainname", domainName)] {
            // Reject control characters, because the names are also written to /etc/hosts.
            guard name.utf8.count <= RuntimeLimits.hostnameBytesMax, !name.utf8.contains(where: { $0 < 0x20 }) else {
                throw LaunchConfiguration.refuse(
                    field,
                    "\"\(name.prefix(80))\" is above \(RuntimeLimits.hostnameBytesMax) bytes, or contains "
                        + "a control character such as a line break"
                )
            }
        }
    }

    private func checkUsers() throws(Failure) {
        let parts = process.user.split(separator: ":", maxSplits: 1).map { ("User", $0) }
        if process.groups.contains("") { throw LaunchConfiguration.refuse("GroupAdd", "a group has no name") }
        for (field, text) in parts + process.groups.map({ ("GroupAdd", $0[...]) }) {
            let digits = text.first == "-" || text.first == "+" ? text.dropFirst() : text
            let isNumber = !digits.isEmpty && digits.utf8.allSatisfy { UInt8(ascii: "0")...UInt8(ascii: "9") ~= $0 }
            if isNumber, Int32(text).map({ $0 < 0 }) ?? true {
                throw LaunchConfiguration.refuse(field, "\(text) is not a number from 0 to \(Int32.max)")
            }
        }
    }

    private func checkParameters() throws(Failure) {
        for name in sysctls.map(\.key) {
            guard KernelParameter.path(of: name) != nil else {
                throw LaunchConfiguration.refuse("Sysctls", "\"\(name)\" is not the name of a kernel parameter")
            }
            guard KernelParameter.isOwn(name, namespaces) else {
                throw LaunchConfiguration.refuse(
                    "Sysctls", "\(name) is not of the container's own namespaces; setting it would change others")
            }
        }
    }

    private func checkLimits() throws(Failure) {
        for limit in process.limits {
            guard limit.number != nil else {
                throw LaunchConfiguration.refuse("Ulimits", "there is no limit named \"\(limit.name)\"")
            }
            guard limit.soft <= limit.hard else {
                throw LaunchConfiguration.refuse(
                    "Ulimits", "\(limit.name): the soft limit must be less than or equal to the hard limit")
            }
            // Only `nofile` has a kernel maximum; the others accept any value.
            guard limit.name == "nofile", let text = try? File.readText("/proc/sys/fs/nr_open"),
                let most = UInt64(text.filter { !$0.isWhitespace }), limit.hard > most
            else { continue }
            throw LaunchConfiguration.refuse("Ulimits", "nofile: this node allows \(most) at most (fs.nr_open)")
        }
    }

    private func checkDevices() throws(Failure) {
        for device in devices {
            let first = device.path.split(separator: "/").first
            guard let first, !["proc", "sys"].contains(first) else {
                throw LaunchConfiguration.refuse("Devices", "no device can be at \(device.path) in a container")
            }
        }
    }
}
