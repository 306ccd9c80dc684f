import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import LoopCore
import Orchestration
import Primitives

extension ServedDashboard {
    /// - Parameter former: keeps its proof and its self-signed certificate while the host stays, so that a repeated
    ///   request ends no login and causes no new warning in browsers.
    init(_ request: Docker.DashboardSettings, replacing former: ServedDashboard?) throws(Failure) {
        self.init()
        if let text = request.Host {
            let name = try HostName(text)
            guard !name.isWildcard, IPv4Address(name.description) == nil, request.Port == nil else {
                throw Failure(
                    .invalidArgument, "the dashboard needs either a port, or a host name that is no wildcard or address"
                )
            }
            host = name.description
        }
        port = request.Port ?? Self.usualPort
        let dynamic = OrchestrationLimits.dynamicPorts
        guard port > 0, !dynamic.contains(port) else {
            throw Failure(
                .invalidArgument,
                "the dashboard's port cannot be 0, and \(dynamic.lowerBound) to \(dynamic.upperBound) are assigned to services"
            )
        }
        (certificate, key) = (request.Certificate ?? "", request.Key ?? "")
        isOwnCertificate = request.IsOwnCertificate == true
        // Viewers get the certificate.
        guard !certificate.isEmpty, !key.isEmpty, !certificate.contains("PRIVATE KEY"),
            certificate.utf8.count + key.utf8.count < ModelLimits.routeSecretBytes
        else {
            throw Failure(
                .invalidArgument,
                "the dashboard needs a certificate and, apart from it, its key, of together less than "
                    + "\(ModelLimits.routeSecretBytes) bytes")
        }
        proof = UserSecret.fresh(bytes: 32)
        guard let former, former.host == host else { return }
        proof = former.proof
        if !isOwnCertificate, !former.isOwnCertificate { (certificate, key) = (former.certificate, former.key) }
    }
}

extension FrontDoor {
    /// Checks that the dashboard's ports and host name are free in the cluster.
    func checkDashboard(in tables: ClusterTables) throws(Failure) {
        guard let dashboard else { return }
        if let conflict = tables.services.sorted.lazy.compactMap({ dashboardConflict(with: $0.spec) }).first {
            throw Failure(.alreadyExists, conflict)
        }
        if dashboard.host.isEmpty, hostPorts.contains(dashboard.port) {
            throw Failure(
                .alreadyExists,
                "the reverse proxy and the dashboard cannot both have port \(dashboard.port): give the dashboard a host "
                    + "name or another port, as with \(Remedy.moveDashboard)")
        }
        guard dashboard.host.isEmpty || tables.ingressNetwork != nil else {
            throw Failure(
                .failedPrecondition,
                "the reverse proxy reaches the dashboard through the ingress network, and there is none: "
                    + "create it with \(Remedy.createIngress)")
        }
    }

    /// The ports that the dashboard needs on this node, and does not have yet.
    func newDashboardPorts(after tables: ClusterTables) -> [UInt16] {
        guard let dashboard else { return [] }
        guard dashboard.host.isEmpty else { return tables.isDoorOpen ? [] : hostPorts }
        let former = tables.cluster?.frontDoor.dashboard
        return former?.host == "" && former?.port == dashboard.port ? [] : [dashboard.port]
    }
}
