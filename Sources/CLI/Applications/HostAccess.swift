import Access
package import AccessSchema
import ClusterModel
import ClusterState
package import Compose
import Primitives

/// The settings of a template that reach beyond its stack, and so need the installer's consent: all that a deployer's
/// rules refuse, except for published ports and the installer's own host names.
package enum HostAccess {
    /// A deployer gets a socket that can only view in place of these. An administrator's deployment does not.
    private static let sockets = ["/var/run/docker.sock", "/run/docker.sock", "/run/swarm/view/swarm.sock"]

    /// Whether an absolute path lies below the folder in which templates are read.
    package static func isInProject(_ path: String) -> Bool {
        let (names, folder) = (path.pathNames, Application.project("", [:]).folder.pathNames)
        return names.starts(with: folder) && !names.contains("..")
    }

    /// Judges the plan as in an empty cluster, and adds the findings of a real one.
    package static func of(_ plan: StackPlan, hosts: Set<String>, _ findings: [PolicyFinding] = []) -> [String] {
        judge(plan, hosts: hosts, findings).access
    }

    /// - Returns: also the refusals that give no access.
    static func judge(_ plan: StackPlan, hosts: Set<String>, _ findings: [PolicyFinding] = [])
        -> (access: [String], harmless: [String])
    {
        let rules = Confinement(of: plan.name, in: ClusterTables())
        var (refusals, lines, own) = ([PolicyRefusal](), [String](), [PredefinedNetwork.loopback.rawValue])
        for case .created(let network) in plan.networks {
            refusals += rules.refusals(of: network)
            own.append(network.name)
        }
        for payload in plan.secrets + plan.configs
        where payload.source == .external || !payload.name.hasPrefix(plan.name + "_") {
            lines.append("the secret or config \(payload.name) is not the stack's")
        }
        for service in plan.services {
            var spec = service.spec
            // Without a folder on this machine, every relative bind becomes a volume.
            let inside = service.relativeBinds.filter { plan.checkout != nil || isInProject($0.path) }
            spec.task.container.mounts.removeAll { inside.map(\.target).contains($0.target) }
            refusals += rules.refusals(ofDeploying: [spec], removing: [])
            let bound = spec.task.container.mounts.compactMap(\.boundPath).filter(sockets.contains)
            lines += bound.map { "service \(spec.name): it binds \($0), the API of the cluster" }
            let foreign = service.networks.map(\.network).filter { !own.contains($0) }
            lines += foreign.map { "service \(spec.name): it joins the network \($0), which is not the stack's" }
        }
        // A public registry that deployers may not use gives no access, and the plan names the images.
        let registries = refusals.filter { $0.lift?.kind == .image }.map(\.reason)
        // Nor does a volume whose driver options are empty.
        let harmless = hosts.map { Allowance(.host, $0) } + [Allowance(.volumeDriver, ":")]
        let all =
            refusals.map { ($0.subject, $0.reason, $0.lift) }
            + findings.map { found in
                (
                    found.Subject, found.Reason,
                    Allowance.Kind(rawValue: found.Option ?? "").map { Allowance($0, found.Value ?? "") }
                )
            }
        for (subject, reason, lift) in all
        where lift?.kind != .port && !registries.contains(reason) && lift.map(harmless.contains) != true {
            lines.append("\(subject): \(reason)")
        }
        return (Set(lines).sorted(), Set(all.map { "\($0.0): \($0.1)" }).subtracting(lines).sorted())
    }
}
