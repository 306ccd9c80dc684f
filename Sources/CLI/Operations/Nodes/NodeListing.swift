import ClusterModel
package import DockerSchema
import SwarmClient

/// The rows of `node ls`.
package enum NodeListing {
    /// Shortens the ID, and adds the node's trouble to its status.
    package static func terminalRow(_ row: [String: String], id: String, trouble: String?) -> [String: String] {
        var row = row
        row["ID"] = row["ID"]?.replacing(id, with: id.shortID(false))
        if let trouble { row["StatusText", default: ""] += " (\(trouble))" }
        return row
    }

    /// `disk 97% full, memory`: the disk's usage if it is high, and the conditions. Peers that are down are no trouble of
    /// this node.
    package static func trouble(of node: Docker.Node, among nodes: [Docker.Node], disk: String?) -> String? {
        let conditions = (node.Status.Conditions ?? []).filter { condition in
            guard let peers = condition.SilentPeers else { return disk == nil || !condition.isOfRoom }
            return nodes.count { $0.Status.State != "ready" && peers.contains($0.ID) } < peers.count
        }
        let words = (disk.map { [$0] } ?? []) + conditions.map(\.Kind)
        return words.isEmpty ? nil : words.joined(separator: ", ")
    }

    /// - Parameter tls: the current issuer of node certificates.
    package static func row(
        _ node: Docker.Node, own: String, tls: Docker.TLSInfo?, forQuiet: Bool
    ) -> [String: String] {
        let manager = node.ManagerStatus.map { $0.Leader == true ? "Leader" : $0.Reachability.capitalizedFirst } ?? ""
        return [
            "ID": node.ID + (node.ID == own && !forQuiet ? " *" : ""), "Self": String(node.ID == own),
            "Hostname": node.Description?.Hostname ?? "", "Status": node.Status.State.capitalizedFirst,
            "Availability": (node.Spec.Availability ?? "").capitalizedFirst, "ManagerStatus": manager,
            "EngineVersion": node.Description?.Engine.EngineVersion ?? "", "TLSStatus": tlsStatus(node, tls),
            "StatusText": statusText(node, tls),
            "Address": node.Status.Addr ?? "", "Role": node.Spec.Role ?? "",
            "Devices": node.Description?.Devices?.joined(separator: ", ") ?? "",
        ]
    }

    /// Whether the node's certificate is from the current root, in the wording of Docker's client.
    private static func tlsStatus(_ node: Docker.Node, _ desired: Docker.TLSInfo?) -> String {
        guard let desired, node.Description?.TLSInfo?.CertIssuerPublicKey != nil else { return "Unknown" }
        return RotationProgress.isCurrent(node, desired) ? "Ready" : "Needs Rotation"
    }

    private static func statusText(_ node: Docker.Node, _ desired: Docker.TLSInfo?) -> String {
        let state = node.Status.State.capitalizedFirst
        if node.Status.cause == .certificateExpired {
            return "\(state) (certificate expired)"
        }
        if node.Status.cause == .sharedIdentity { return "\(state) (a copy was refused)" }
        return tlsStatus(node, desired) == "Needs Rotation" ? "\(state) (old certificate)" : state
    }
}

extension String {
    package var capitalizedFirst: String { prefix(1).uppercased() + dropFirst() }
}
