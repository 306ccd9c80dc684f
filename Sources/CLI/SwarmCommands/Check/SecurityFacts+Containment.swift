import Access
import AccessSchema
import ClusterModel
import CommandSupport
import Compose
import DockerSchema
import HostCheck
import Primitives

extension SecurityFacts {
    /// A protection that a service could have, and its setting in a compose file and in `service update`.
    private struct Gap {
        var name: String
        var setting: String
        var option: [String]

        static func egress(_ name: String, _ reach: EgressRule.Reach) -> Gap {
            Gap(
                name: name, setting: "x-egress: \(reach.rawValue)",
                option: ["--container-label-add", "\(EgressRule.label)=\(reach.rawValue)"])
        }
    }

    /// Services of one stack that lack the same protections share a finding.
    func containment(of specs: [ServiceSpec]) -> [SecurityFinding] {
        var found: [SecurityFinding] = []
        for spec in specs {
            let gaps = gaps(of: spec)
            if gaps.isEmpty { continue }
            let remedy = Self.remedy(
                for: spec, "Set " + gaps.map { "`\($0.setting)`" }.joined(separator: ", "),
                options: gaps.flatMap(\.option))
            if let index = found.firstIndex(where: { $0.remedy == remedy }) {
                found[index].message += ", " + spec.name
            } else {
                let message = "\(gaps.map(\.name).joined(separator: ", ")): \(spec.name)"
                found.append(SecurityFinding(subject: .protections, message: message, remedy: remedy))
            }
        }
        let reported = advice.filter { ["node-shortfall", "task-shortfall"].contains($0.Kind) }
        found += reported.map {
            SecurityFinding(
                subject: .protections, severity: .note, message: $0.Summary,
                remedy: $0.Details.joined(separator: " "))
        }
        return found + specs.compactMap(Self.unfitUserNamespace) + policies.compactMap(Self.missingDemands)
    }

    private func gaps(of spec: ServiceSpec) -> [Gap] {
        var gaps: [Gap] = []
        let task = spec.task
        if task.container.userNamespace == .host, task.userNamespaceObstacle == nil {
            gaps.append(
                Gap(name: "no user namespace", setting: "userns_mode: preferred", option: ["--userns", "auto"]))
        }
        if task.limits.pids <= 0 {
            let count = String(Edition.processLimit)
            gaps.append(
                Gap(name: "no limit on processes", setting: "pids_limit: " + count, option: ["--limit-pids", count]))
        }
        let own = networks.filter { network in task.networks.contains { $0.network == NetworkID(network.Id) } }
        guard task.predefinedNetwork != .host, task.predefinedNetwork != .loopback,
            !own.contains(where: { $0.Driver == "macvlan" }), task.container.egress == nil
        else { return gaps }
        if own.isEmpty || own.contains(where: { $0.Internal != true }) {
            gaps.append(.egress("open metadata service", .allButMetadata))
        } else if !spec.httpRoutes.isEmpty || spec.ports.contains(where: { $0.mode != .host }) {
            gaps.append(.egress("a way out of internal networks", .nothing))
        }
        return gaps
    }

    private static func unfitUserNamespace(_ spec: ServiceSpec) -> SecurityFinding? {
        guard spec.task.container.userNamespace != .host, let reason = spec.task.userNamespaceObstacle else {
            return nil
        }
        return SecurityFinding(
            subject: .protections, severity: .note,
            message: "service \(spec.name) gets no user namespace, because \(reason)",
            remedy: remedy(
                for: spec, "Remove that cause, or accept it with `userns_mode: host`",
                options: ["--userns", "host"]))
    }

    private static func missingDemands(_ policy: PolicyView) -> SecurityFinding? {
        let missing: [Allowance] = [
            Allowance(.userns), Allowance(.pids, String(Edition.processLimit)),
            Allowance(.egress, EgressRule.Reach.allButMetadata.rawValue),
        ].filter { policy.Allowed[$0.kind.rawValue] == nil }
        if missing.isEmpty { return nil }
        return SecurityFinding(
            subject: .protections, severity: .note,
            message: "the deployers of \(policy.Stack) may run services and builds without all protections",
            remedy: "Demand them: " + Allowance.command(missing, stack: policy.Stack))
    }
}
