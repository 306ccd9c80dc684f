import Access
import ClusterModel
import ClusterState
import DockerSchema
import NIOSSL
import Orchestration
import Primitives

extension ProblemSurvey {
    func ofCertificates() -> [Problem] {
        var found = ofHosts()
        guard let cluster = tables.cluster else { return found }
        if let root = root(of: cluster) { found.append(root) }
        // A node renews its certificate after half of its lifetime.
        let notice = min(ProblemLimits.certificateNotice, cluster.spec.certificateValidity / 4)
        for node in nodes where node.status.state == .ready {
            guard let end = node.description?.certificate?.expiresAt, end != .zero, end - notice < now else { continue }
            let name = tables.shownName(of: node.id)
            var problem = Problem(
                .nodeCertificateExpiring, .warning, of: .node(node.id), name: name,
                "Node \(name) has not renewed its certificate, which \(expiry(at: end))", since: end - notice)
            problem.remedies = [Docker.Remedy("Check its clock, and read its log there", "journalctl", "-u", "swarmd")]
            found.append(problem)
        }
        return found
    }

    private func expiry(at end: Timestamp) -> String {
        "\(end < now ? "expired" : "expires") on \(end.rfc3339.prefix(10))"
    }

    private func root(of cluster: Cluster) -> Problem? {
        let pem = Array(cluster.authority.rootCertificate.utf8)
        guard !pem.isEmpty, let root = try? NIOSSLCertificate(bytes: pem, format: .pem) else { return nil }
        let since = root.end - ProblemLimits.rootNotice
        guard since < now else { return nil }
        var problem = Problem(
            .rootExpiring, .warning, of: .cluster, name: "cluster",
            "The cluster's root certificate \(expiry(at: root.end)), and no node can connect after that",
            since: max(since, cluster.meta.createdAt))
        problem.remedies = [Docker.Remedy("Start all nodes, and replace it", .rotateAuthority)]
        return problem
    }

    private func ofHosts() -> [Problem] {
        guard tables.isDoorOpen else { return [] }
        var seen: Set<Problem.Identity> = []
        let routes = Docker.HTTPStatus(tables, now: now, readsTasks: false).Routes
        return routes.compactMap { problem(of: $0) }.filter { seen.insert($0.id).inserted }
    }

    private func problem(of route: Docker.HTTPHost) -> Problem? {
        let (host, certificate) = (route.Host, route.Certificate)
        // The dashboard's route has no service.
        let service = tables.service(named: route.Service)
        let subject = Problem.Subject.host(host, stack: service?.spec.stack)
        let (end, isOwn) = (certificate.NotAfter.flatMap { Timestamp(rfc3339: $0) }, certificate.Kind == .secret)
        var problem: Problem
        // An authority's certificates may last only days, which is in order while they are renewed.
        if let end, end - ProblemLimits.certificateNotice < now, isOwn || certificate.Fault != nil || end < now {
            problem = Problem(
                .certificateExpiring, end < now ? .failure : .warning, of: subject, name: host,
                "The certificate of \(host) \(expiry(at: end))",
                since: max(end - ProblemLimits.certificateNotice, service?.meta.createdAt ?? .zero))
        } else if certificate.Fault != nil {
            let isServed = end != nil && !isOwn
            problem = Problem(
                .certificateFailing, isServed ? .warning : .failure, of: subject, name: host,
                isServed ? "The certificate of \(host) cannot be renewed" : "Host \(host) has no valid certificate",
                since: nil)
        } else {
            return nil
        }
        if let fault = certificate.Fault { problem.details = [.init(text: fault, outline: fault.withoutVersions)] }
        (problem.stack, problem.services) = (service?.spec.stack, service == nil ? [] : [route.Service])
        problem.remedies = [
            isOwn
                ? Docker.Remedy("Store a new one, and name it in the route", .createSecret, "NAME", "FILE")
                : Docker.Remedy("Once the cause is gone", .renewCertificate, host)
        ]
        if isOwn, service == nil {
            problem.remedies = [Docker.Remedy("Store a new one", .certifyDashboard, host)]
        }
        return problem
    }
}
