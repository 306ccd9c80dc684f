import ClusterModel
import Primitives

extension ServiceChanges {
    /// Warns of the host names that an update takes from a service.
    static func lostHosts(from former: ServiceSpec, to spec: ServiceSpec) -> [String] {
        let kept = spec.httpClaims
        let lost = former.httpClaims.filter { claim in
            !kept.contains { $0.host == claim.host && (claim.path + "/").hasPrefix($0.path + "/") }
        }
        if lost.isEmpty { return [] }
        let text = "service \(spec.name) no longer serves \(lost.map(\.description).joined(separator: ", "))"
        guard kept.isEmpty, spec.labels[ClusterTask.stackLabel] != nil else { return [text] }
        return [
            text + ". `docker stack deploy` drops x-http: if the file has it, deploy with \(Remedy.deployStack), or "
                + "write the label \(HTTPRoute.label) below deploy.labels"
        ]
    }
}
