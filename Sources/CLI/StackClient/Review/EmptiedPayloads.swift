import Access
import ClusterModel
import Compose
import DockerSchema

/// Finds the empty secrets and configs that would replace ones with content, as after a failed decryption. Pure.
struct EmptiedPayloads {
    let survey: StackSurvey

    var losses: [DeploymentLoss] { emptied(survey.plan.secrets, .secrets) + emptied(survey.plan.configs, .configs) }

    private func emptied(_ payloads: [PayloadPlan], _ kind: StackObjects.PayloadKind) -> [DeploymentLoss] {
        payloads.compactMap { payload -> DeploymentLoss? in
            guard case .created(_, let data, _) = payload.source, data.isEmpty,
                replaced(by: payload.name, kind).contains(where: { hasContent($0, kind) })
            else { return nil }
            return DeploymentLoss(
                summary:
                    "\(kind.singular) \(Self.stem(of: payload.name)) would become empty, but is deployed with content",
                remedy: "Check its file or variable (\(payload.place.lineDescription)), deploy once without it")
        }
    }

    /// The other objects that the stack's services use now: versions of this one, and those at its targets.
    private func replaced(by name: String, _ kind: StackObjects.PayloadKind) -> [String] {
        var found: [String] = []
        for old in survey.deployed where !old.isPreDeploy {
            let new = survey.plan.service(named: old.Spec.Name ?? "")
            let wanted = new.map { Docker.ServiceSpec($0.spec).payloads(kind) } ?? []
            let targets = wanted.filter { $0.name == name }.map(\.target)
            // A service that is left over keeps its version.
            let used = new != nil || survey.policy.prunes ? old.Spec.payloads(kind) : []
            for each in used where targets.contains(each.target) || Self.stem(of: each.name) == Self.stem(of: name) {
                if each.name != name { found.append(each.name) }
            }
        }
        return found
    }

    /// Only deployments create empty objects, and they record the version.
    private func hasContent(_ name: String, _ kind: StackObjects.PayloadKind) -> Bool {
        let label = survey.objects[kind].first { $0.Spec.Name == name }?.Spec.Labels?[StackLabels.content]
        guard let version = label ?? VersionedName(name)?.version else { return true }
        return !ContentVersion.isOfEmptyContent(version)
    }

    private static func stem(of name: String) -> String { VersionedName(name)?.stem ?? name }
}

extension Docker.ServiceSpec {
    fileprivate func payloads(_ kind: StackObjects.PayloadKind) -> [(name: String, target: String?)] {
        let container = TaskTemplate?.ContainerSpec
        if kind == .secrets { return (container?.Secrets ?? []).map { ($0.SecretName ?? "", $0.File?.Name) } }
        return (container?.Configs ?? []).map { ($0.ConfigName ?? "", $0.File?.Name) }
    }
}
