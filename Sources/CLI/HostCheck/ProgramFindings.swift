/// The programs that only some features need. Their findings are notes, because the cluster may use no such feature.
extension HostReadings {
    private static func state(_ version: KernelVersion?, needing oldest: KernelVersion) -> String? {
        guard let version else { return "is not installed" }
        return version < oldest ? "has the version \(version)" : nil
    }

    var proxyFindings: [Finding] {
        guard let state = HostReadings.state(haproxy, needing: CheckLimits.haproxy) else { return [] }
        let usual =
            haproxy == nil
            ? "Install it: apt install haproxy." : "Install a newer package, or build one with Lua and TLS."
        return [
            Finding(
                .http, .note,
                "haproxy \(state): services with a host name (x-http) need \(CheckLimits.haproxy) or newer",
                usual + " On Ubuntu 22.04: add-apt-repository ppa:vbernat/haproxy-2.8 && apt install haproxy")
        ]
    }

    var proxyAgeFindings: [Finding] {
        guard let haproxy, proxyFindings.isEmpty, haproxy < CheckLimits.recommendedHAProxy else { return [] }
        return [
            Finding(
                .http, .note,
                "haproxy \(haproxy) works, but a slow HTTP/2 client can take a response that was cut off for a whole one",
                "Install \(CheckLimits.recommendedHAProxy) or newer: Debian 13 has it, and https://haproxy.debian.net "
                    + "has packages for Debian 12 and Ubuntu.")
        ]
    }

    var backupFindings: [Finding] {
        guard let state = HostReadings.state(restic, needing: CheckLimits.restic) else { return [] }
        let start =
            restic == nil ? "Install it: apt install restic. Where that is older, as on Ubuntu 22.04, put" : "Put"
        return [
            Finding(
                .backups, .note, "restic \(state): backups of volumes need \(CheckLimits.restic) or newer",
                start + " the program from https://github.com/restic/restic/releases at /usr/local/bin/restic")
        ]
    }
}
