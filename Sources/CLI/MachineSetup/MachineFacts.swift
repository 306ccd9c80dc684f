import ClusterModel
import FirewallRules
import HostCheck
import Primitives
import SwarmClient

/// The state of a machine before anything is changed. Pure.
package struct MachineFacts: Hashable, Sendable {
    struct Address: Hashable, Sendable {
        var interface: String
        var text: String
    }

    var hostname = ""
    var system = ""
    /// As `uname -m` prints it.
    var architecture = ""
    /// Seconds by which its clock is ahead of swarmctl's.
    package var clockOffset: Int64 = 0
    var hasSystemd = false
    var hasApt = false
    /// Whether /usr/local is read-only, as on Flatcar.
    var isLocalReadOnly = false
    /// Whether it has the certificate of a node, in the default folder.
    var hasIdentity = false
    /// The room where packages are unpacked; nil if it is unknown.
    var freeBytes: Int64?
    /// The package's state in dpkg, such as `installed` or `half-configured`; empty if it has none.
    var packageState = ""
    /// The program that swarmd.service starts; nil without that unit.
    var program: String?
    var version = ""
    // For 0.9.0: whether swarm-dashboard.service is enabled.
    var hasDashboardUnit = false
    var addresses: [Address] = []

    init() {}

    /// - Parameters:
    ///   - text: the output of ``MachineScripts/facts``.
    ///   - now: swarmctl's time when the script began, in seconds since 1970.
    init(_ text: String, now: Int64) {
        for line in text.split(separator: "\n") {
            let words = line.split(separator: " ").map { String($0) }
            let value = words.count > 1 ? words[1] : ""
            switch words.first {
            case "time": clockOffset = Int64(Double(value).map { min(max($0, 0), 1e15) } ?? 0) - now
            case "hostname": hostname = value
            case "system": system = value
            case "architecture": architecture = value
            case "systemd": hasSystemd = true
            case "apt": hasApt = true
            case "readonly": isLocalReadOnly = true
            case "dashboard": hasDashboardUnit = true
            case "identity": hasIdentity = true
            case "free": freeBytes = Int64(value).map { min(max($0, 0), .max >> 10) << 10 }
            case "dpkg": packageState = ["not-installed", "config-files"].contains(value) ? "" : value
            case "program": program = value
            case "version": version = value
            case "address" where words.count > 2: addresses.append(Address(interface: value, text: words[2]))
            default: break
            }
        }
    }

    /// Whether dpkg was interrupted, or failed, with the package.
    var isHalfInstalled: Bool { !["", "installed", "triggers-pending", "triggers-awaited"].contains(packageState) }
    var isInstalled: Bool { program != nil && !isHalfInstalled }

    /// The kinds of package that can be installed, the preferred one first. An upgrade keeps the kind.
    var packageKinds: [NodePackage.Kind] {
        if isHalfInstalled { return [.deb] }
        guard let program else { return hasApt ? [.deb, .archive] : [.archive] }
        return NodePackage.Kind.allCases.filter { program == folder(of: $0) + "/swarmd" }
    }

    /// The folder of the programs that a package installs here.
    func folder(of kind: NodePackage.Kind) -> String {
        let other = ProgramFolders.optional
        return kind == .archive && (program.map { $0 == other + "/swarmd" } ?? isLocalReadOnly) ? other : kind.folder
    }

    /// Why a package must not be sent: filling the disk would also stop the writes of the node's containers.
    func lackOfRoom(forPackageOf bytes: Int) -> MachineFinding? {
        let needed = Int64(bytes) + 2 * MachineLimits.unpackedBytes
        guard let freeBytes, freeBytes < needed else { return nil }
        return .problem(
            "/var/cache has \(Humanize.size(freeBytes)) free, and the installation needs \(Humanize.size(needed))",
            "Make room there; on a node, `swarmctl image prune` may do so")
    }

    /// The warning that this version ends the machine's swarm-dashboard.service.
    func endOfDashboardUnit(with version: String) -> MachineFinding? {
        guard hasDashboardUnit, EngineVersion(version).map({ $0 >= StateFormat.since }) == true else { return nil }
        return MachineFinding(
            severity: .warning,
            message: "the upgrade stops and disables swarm-dashboard.service, and its shared password no longer works",
            remedy:
                "Afterwards run \(Remedy.enableDashboard), or behind your own reverse proxy \(Remedy.proxyDashboard). It "
                + "prints a link for the first personal login")
    }

    /// Why no package can work here.
    var unfitness: MachineFinding? {
        if system != "Linux" { return .problem("it runs \(system)", "Nodes need Linux") }
        if MachineArchitecture(rawValue: architecture) == nil {
            return .problem("its architecture is \(architecture)", "Nodes need x86_64 or aarch64")
        }
        return hasSystemd ? nil : .problem("it does not run systemd", "Install and start swarmd there by hand")
    }

    /// Resolves the value of `--advertise-addr` or `--data-path-addr`; nil if the machine has no such address.
    func address(named name: String) -> String? {
        if AddressText.isValid(name) { return name }
        return addresses.first { $0.interface == name }?.text
    }

    /// The first candidate that other machines may reach, which excludes loopback and link-local addresses.
    func address(preferring candidates: [String]) -> String? {
        // Without iproute2 there is no list.
        if addresses.isEmpty { return candidates.first { !$0.isEmpty && !$0.hasPrefix("127.") && $0 != "::1" } }
        return candidates.first { candidate in addresses.contains { $0.text == candidate } } ?? addresses.first?.text
    }
}

/// A result of the checks before a change, and its remedy. Pure.
package struct MachineFinding: Hashable, Sendable {
    package enum Severity: Hashable, Sendable {
        case note
        case warning
        /// Stops the command, unless it has `--force`.
        case doubt
        case problem
    }

    var severity: Severity
    var message: String
    var remedy: String

    package init(severity: Severity, message: String, remedy: String) {
        (self.severity, self.message, self.remedy) = (severity, message, remedy)
    }

    static func problem(_ message: String, _ remedy: String) -> MachineFinding {
        MachineFinding(severity: .problem, message: message, remedy: remedy)
    }

    package static func untested(_ reason: String) -> MachineFinding {
        MachineFinding(
            severity: .note, message: "the new node was not fully tested: \(reason)",
            remedy: "Run `swarmctl check` and `swarmctl network check` on it")
    }

    package var text: String { "\(severity == .doubt ? .problem : severity): \(message)\n    \(remedy)" }

    package func text(of machine: String) -> String { "\(machine): \(text)" }

    /// Compares clocks with the cluster's, or else with the median of the machines and swarmctl's own.
    ///
    /// - Parameter offsets: seconds ahead of swarmctl's clock, as is `cluster`.
    static func clocks(_ offsets: [Int64], cluster: Int64?) -> [MachineFinding?] {
        let sorted = (offsets + [0]).sorted()
        let middle = [sorted[(sorted.count - 1) / 2], sorted[sorted.count / 2]]
        let reference = cluster ?? middle.min { abs($0) < abs($1) } ?? 0
        return offsets.map { offset in
            let error = abs(offset - reference)
            guard error >= MachineLimits.clockWarningSeconds else { return nil }
            return MachineFinding(
                severity: error >= MachineLimits.clockProblemSeconds ? .doubt : .warning,
                message: "its clock is \(Humanize.duration(.seconds((error + 30) / 60 * 60)).lowercased()) "
                    + "\(offset > reference ? "ahead of" : "behind") the others: nodes whose clocks differ by more "
                    + "than an hour do not trust each other",
                remedy: "Synchronize it: timedatectl set-ntp true (on Debian after apt install systemd-timesyncd)")
        }
    }

    /// - Parameter sources: the machines that got no answer.
    static func closed(_ port: ProbedPort, from sources: [String], reason: String) -> MachineFinding {
        let name = "\(port.number)/\(port.transport.rawValue)"
        return MachineFinding(
            severity: .doubt,
            message:
                "port \(name) at \(port.address) cannot be reached from \(sources.joined(separator: ", ")): \(reason)",
            remedy:
                "Open it for the other nodes, in the provider's firewall and in the machine's "
                + "(\(FirewallCommand.either(name))). If the nodes share another "
                + "network, name its interface with --advertise-addr")
    }
}
