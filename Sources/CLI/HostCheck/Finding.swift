/// A problem of the host, and its remedy.
public struct Finding: Hashable, Sendable {
    public enum Severity: String, Hashable, Sendable {
        /// A node cannot work on this host.
        case problem
        /// A node works, but this may become a problem.
        case warning
        /// For information only.
        case note
    }

    public var subject: Subject
    public var severity: Severity
    public var message: String
    public var remedy: String

    init(_ subject: Subject, _ severity: Severity, _ message: String, _ remedy: String) {
        self.subject = subject
        self.severity = severity
        self.message = message
        self.remedy = remedy
    }
}

/// The subjects of the checks, in the order they run.
public enum Subject: String, Hashable, Sendable, CaseIterable {
    case kernel, modules, cgroups, apparmor, container, randomness
    case ports, http, addresses, width, firewall, overrides, forwarding, names, hostname
    case engines, clock, certificate, disk, limits, backups, gpus

    public func findings(_ host: HostReadings) -> [Finding] {
        switch self {
        case .kernel: host.kernelFindings
        case .modules: host.moduleFindings + host.deviceFindings + host.egressFindings
        case .cgroups: host.cgroupFindings
        case .apparmor: host.appArmorFindings
        case .container: host.containerFindings
        case .randomness: host.randomnessFindings
        case .ports: host.portFindings
        case .http: host.doorFindings + host.proxyAgeFindings
        case .addresses: host.addressFindings
        case .width: host.widthFindings
        case .firewall: host.firewallFindings
        case .overrides: host.overrideFindings
        case .forwarding: host.forwardingFindings
        case .names: host.nameFindings
        case .hostname: host.hostnameFindings
        case .engines: host.engineFindings
        case .clock: host.clockFindings
        case .certificate: host.certificateFindings
        case .disk: host.diskFindings
        case .limits: host.limitFindings
        case .backups: host.backupFindings
        case .gpus: host.gpuFindings
        }
    }
}

extension HostReadings {
    /// All findings, the most severe first.
    public var findings: [Finding] {
        let all = Subject.allCases.flatMap { $0.findings(self) }
        return [.problem, .warning, .note].flatMap { severity in all.filter { $0.severity == severity } }
    }
}
