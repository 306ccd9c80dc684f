package import DockerSchema
import SwarmClient

/// The progress of a rotation, computed from one poll.
package struct RotationProgress: Hashable {
    var total: Int
    /// Sorted names of the nodes that present a certificate of an earlier root, or have not reported theirs.
    var waitsFor: [String]
    var isInProgress: Bool
    /// Nodes that still trust an earlier root.
    var trusting: [String]

    package init(_ swarm: Docker.Swarm, _ nodes: [Docker.Node]) {
        total = nodes.count
        isInProgress = swarm.RootRotationInProgress
        waitsFor = nodes.filter { !RotationProgress.isCurrent($0, swarm.TLSInfo) }.map(RotationProgress.name).sorted()
        trusting = nodes.filter { $0.Description?.TLSInfo?.TrustRoot != swarm.TLSInfo.TrustRoot }
            .map(RotationProgress.name).sorted()
    }

    package var isDone: Bool { !isInProgress && waitsFor.isEmpty && trusting.isEmpty }

    package var summary: String {
        let certificates = "\(total - waitsFor.count)/\(total) nodes have a new certificate"
        if !waitsFor.isEmpty { return "\(certificates), waiting for \(waitsFor.joined(separator: ", "))" }
        if isInProgress { return certificates }
        return "\(total - trusting.count)/\(total) nodes trust only the new root"
            + (trusting.isEmpty ? "" : ", waiting for \(trusting.joined(separator: ", "))")
    }

    static func isCurrent(_ node: Docker.Node, _ desired: Docker.TLSInfo) -> Bool {
        let shown = node.Description?.TLSInfo
        return shown?.CertIssuerPublicKey == desired.CertIssuerPublicKey
            && shown?.CertIssuerSubject == desired.CertIssuerSubject
    }

    private static func name(_ node: Docker.Node) -> String {
        let name = node.Description?.Hostname ?? ""
        return name.isEmpty ? node.ID : name
    }
}
