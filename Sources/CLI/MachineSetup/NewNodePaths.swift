package import DockerSchema
import FirewallRules
import HostCheck
import SwarmClient

/// The overlay's paths from a node that has just joined. Each is tested by a round trip, so in both directions.
package struct NewNodePaths: Sendable {
    /// Longer than swarmd takes to declare a path silent.
    package static let timeoutSeconds: Int64 = 8
    /// The wait for other paths once one works. It is short, because their nodes may be down.
    private static let stragglerTimeout = Duration.milliseconds(1500)
    private static let pollInterval = Duration.milliseconds(150)
    private static let namedNodes = 5
    /// swarmd probes only this many idle peers (`OverlayLimits.monitoredPeers`), so others may stay untested.
    private static let probedPeers = 8

    var paths: [Docker.NetworkCheck.Path]

    /// Polls until the paths are tested. Returns nil for a daemon that does not test paths.
    package static func settled(_ check: () async throws -> Docker.NetworkCheck) async throws -> NewNodePaths? {
        var deadline = ContinuousClock.now + .seconds(timeoutSeconds)
        while let paths = try await check().Paths {
            let result = NewNodePaths(paths: paths)
            if result.success != nil { deadline = min(deadline, .now + stragglerTimeout) }
            let isSettled = !paths.isEmpty && result.names(.untested) == nil
            if isSettled || ContinuousClock.now >= deadline { return result }
            try await Task.sleep(for: pollInterval)
        }
        return nil
    }

    /// Describes the working paths; nil if there is none.
    package var success: String? { names(.direct, .relayed).map { "traffic to and from \($0)" } }

    package var findings: [MachineFinding] {
        guard let first = paths.first else { return [.withoutLeader] }
        let port = "\(AddressText.split(first.Address).port ?? MachineLimits.defaultDataPort)/udp"
        let opening =
            "open \(port) at both ends, in the provider's firewall and in the machine's "
            + "(\(FirewallCommand.either(port))). Then run `swarmctl network check`"
        var found: [MachineFinding] = []
        func add(_ severity: MachineFinding.Severity, _ message: String, _ condition: String) {
            found.append(MachineFinding(severity: severity, message: message, remedy: "\(condition), \(opening)"))
        }
        if let nodes = names(.silent) {
            add(
                .warning, "containers on this node cannot reach those on \(nodes): no answer on port \(port)",
                "Unless the other node is down")
        }
        if let nodes = names(.untested), paths.filter({ $0.kind != .untested }).count < NewNodePaths.probedPeers {
            add(success == nil ? .warning : .note, "no answer yet from \(nodes) on port \(port)", "If that lasts")
        }
        if let nodes = names(.relayed) {
            add(
                .note, "traffic to and from \(nodes) goes through a relay, which is slower",
                "For a direct path, let a home's router forward the port. Elsewhere")
        }
        return found
    }

    private func names(_ kinds: Docker.NetworkCheck.Path.Kind?...) -> String? {
        let names = paths.filter { kinds.contains($0.kind) }.map(\.Hostname)
        if names.isEmpty { return nil }
        let more = names.count - NewNodePaths.namedNodes
        return names.prefix(NewNodePaths.namedNodes).joined(separator: ", ") + (more > 0 ? " and \(more) more" : "")
    }
}

extension MachineFinding {
    static let withoutLeader = MachineFinding(
        severity: .warning, message: "no manager has told this node of the other nodes yet, so it may get no tasks",
        remedy: "If that lasts, `swarmctl info` shows the managers' addresses, which this node must reach. If they are "
            + "behind NAT, restart their swarmd with --advertise-addr PUBLIC_ADDRESS, and then run here: "
            + "swarmctl join --renew TOKEN")
}
