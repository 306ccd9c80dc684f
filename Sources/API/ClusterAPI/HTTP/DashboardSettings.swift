import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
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
        try readProxy(request)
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

    /// Reads where the dashboard listens, and which reverse proxy of the user's leads to it.
    private mutating func readProxy(_ request: Docker.DashboardSettings) throws(Failure) {
        let (names, proxies) = (request.HostNames ?? [], request.TrustedProxies ?? [])
        guard host.isEmpty || request.ListenAddress == nil && names.isEmpty && proxies.isEmpty else {
            throw Failure(
                .invalidArgument,
                "with --host, the cluster's own reverse proxy serves the dashboard: leave out --listen, --host-name and "
                    + "--trusted-proxy, which are for a reverse proxy of your own")
        }
        guard max(names.count, proxies.count) <= EngineLimits.trustedProxies else {
            throw Failure(
                .invalidArgument, "the limit is \(EngineLimits.trustedProxies) host names and as many proxies")
        }
        if let text = request.ListenAddress {
            guard let address = IPAddress(text) else {
                throw Failure(.invalidArgument, "--listen: \(text.debugDescription) is not an IP address")
            }
            listenAddress = address.description == "::" ? "" : address.description
        }
        hostNames = try names.map(Self.nameInBrowsers)
        trustedProxies = try proxies.map(FrontDoor.proxy)
        if !names.isEmpty, proxies.isEmpty, listenAddress == "::1" || listenAddress.hasPrefix("127.") {
            trustedProxies = ["127.0.0.0/8", "::1"]
        }
        guard hostNames.isEmpty != trustedProxies.isEmpty else { return }
        throw Failure(
            .invalidArgument,
            hostNames.isEmpty
                ? "--trusted-proxy needs --host-name: the name at which browsers open your reverse proxy"
                : "--host-name is for a reverse proxy of your own: give the proxy's address with --trusted-proxy, or use "
                    + "--listen 127.0.0.1:PORT. Without a proxy, leave out --host-name")
    }

    /// `NAME` or `NAME:PORT`, as the header `Origin` has it.
    private static func nameInBrowsers(_ text: String) throws(Failure) -> String {
        let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
        let port: UInt16? = parts.count == 1 ? FrontDoor.ports[1] : UInt16(parts[1])
        guard let name = try? HostName(parts[0]), !name.isWildcard, let port, port > 0 else {
            throw Failure(
                .invalidArgument,
                "--host-name \(text.debugDescription) is not NAME or NAME:PORT, without https:// and without a path")
        }
        return name.description + (port == FrontDoor.ports[1] ? "" : ":\(port)")
    }

    /// The address that browsers open.
    ///
    /// - Parameter own: the address of the manager that is asked.
    func url(at own: String, in tables: ClusterTables) -> String {
        if let name = hostNames.first { return "https://" + name }
        let address = ["", "0.0.0.0"].contains(listenAddress) ? own : listenAddress
        let name = !host.isEmpty ? host : address.contains(":") ? "[\(address)]" : address
        let number = host.isEmpty ? port : tables.doorPorts[1]
        return "https://" + name + (number == FrontDoor.ports[1] ? "" : ":\(number)")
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
