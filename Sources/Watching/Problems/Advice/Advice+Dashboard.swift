import ClusterModel
import ClusterState
import DockerSchema
import Primitives

// For 0.9.0: the users of its swarm-dashboard.service have no account yet.
extension Advice {
    package static let sharedPasswordPath = "/etc/swarm/dashboard.password"

    static func removedDashboard(in tables: ClusterTables) -> [Advice] {
        guard tables.cluster?.frontDoor.dashboard == nil else { return [] }
        return [
            Advice(
                kind: .removedDashboard, subject: "swarm-dashboard",
                summary: "The service swarm-dashboard and its shared password no longer exist",
                details: [
                    "each person now logs in by name",
                    "this advice ends when you enable the dashboard, or delete \(sharedPasswordPath)",
                    "if the service still restarts, end it with `systemctl disable --now swarm-dashboard`",
                ],
                remedies: [
                    Docker.Remedy("Serve the dashboard at port \(ServedDashboard.usualPort)", .enableDashboard),
                    Docker.Remedy("Or behind your own reverse proxy", .proxyDashboard),
                ])
        ]
    }
}
