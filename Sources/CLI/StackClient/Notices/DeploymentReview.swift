import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// The things that a deployment takes away or leaves behind. Deployments and previews get the same review.
struct DeploymentReview {
    /// They change no exit code.
    var notices: [String] = []
    /// The losses that an ignored part of the files, or an emptied secret or config, causes.
    var refusals: [String] = []
    /// The volumes whose former writer must stop first. Without `--prune`, they refuse the deployment.
    var handovers: [VolumeSuccession.Handover] = []
    /// IDs of the left-over services that keep writing to a volume together with a new writer.
    var sharers: Set<String> = []
    var renamings: [VolumeRenaming] = []

    /// Adds one line for each service and cause.
    mutating func add(_ losses: [StackLoss], by plan: StackPlan, isAllowed: Bool) {
        var groups: [(service: String, cause: StackLoss.Cause?, subjects: [StackLoss.Subject])] = []
        for loss in losses {
            let cause = isAllowed ? nil : loss.cause(in: plan)
            // Pruning prints its own line.
            if case .service = loss.subject, cause == nil { continue }
            if let index = groups.lastIndex(where: { $0.service == loss.service && $0.cause == cause }) {
                groups[index].subjects.append(loss.subject)
            } else {
                groups.append((loss.service, cause, [loss.subject]))
            }
        }
        for (service, cause, subjects) in groups {
            let list = Self.text(of: subjects)
            guard let cause else {
                notices.append("service \(service) loses \(list)")
                continue
            }
            var effect = "lose \(list)"
            if case .service? = subjects.first { effect = "be removed" }
            refusals.append("service \(service) would \(effect), because \(Self.text(of: cause))")
        }
    }

    private static func text(of cause: StackLoss.Cause) -> String {
        switch cause {
        case .proxySettings(let warning):
            return "\(warning.message). To give the host up, write `x-http: []` there, or add --allow-loss"
        case .nearMiss(let miss):
            var advice = "Write \(miss.meant)"
            if miss.isMisplaced {
                advice += miss.meant == HTTPRoute.label ? " below deploy.labels" : " directly below the service"
                if miss.meant == "services" { advice = "Move it directly below services" }
            }
            return
                "\(miss.path) (\(miss.place.lineDescription)) is ignored. \(advice), or add --allow-loss if the loss is intended"
        }
    }

    /// Consecutive ports become a range.
    private static func text(of subjects: [StackLoss.Subject]) -> String {
        var parts: [String] = []
        var ports: [String: Set<UInt16>] = [:]
        for subject in subjects {
            switch subject {
            case .mount("", let target, _): parts.append("the unnamed volume at \(target)")
            case .mount(let source, let target, _):
                parts.append("\(source.hasPrefix("/") ? "the bind of" : "volume") \(source) at \(target)")
            case .setting(let setting, let volume): parts.append("\(setting.rawValue) of volume \(volume)")
            case .subpath(let path, let volume): parts.append("subpath \(path) of volume \(volume)")
            case .host(let claim): parts.append("host name \(claim)")
            case .port(0, let target, let transport): parts.append("the published port for \(target)/\(transport)")
            case .port(let published, _, let transport): ports[transport, default: []].insert(published)
            case .service: break
            }
        }
        for (transport, numbers) in ports.sorted(by: { $0.key < $1.key }) {
            for first in numbers.sorted() where !numbers.contains(first - 1) {
                var last = first
                while last < UInt16.max, numbers.contains(last + 1) { last += 1 }
                parts.append(
                    first == last
                        ? "published port \(first)/\(transport)" : "published ports \(first)-\(last)/\(transport)")
            }
        }
        return parts.joined(separator: ", ")
    }
}

extension StackDeployment {
    func review(prunes: Bool, isPreview: Bool = true) async throws -> DeploymentReview {
        var review = DeploymentReview()
        // A script that does not wait may create the folder next.
        if wait.detach { review.notices = folderRefusals ?? [] } else { review.refusals = folderRefusals ?? [] }
        let leftOver = prunes ? [] : surplusServices.compactMap(\.Spec.Name)
        let deployed = objects.services(of: plan.name).filter {
            !$0.isPreDeploy && !leftOver.contains($0.Spec.Name ?? "")
        }
        let renamings = try await volumeRenamings(prunes: prunes)
        let losses = StackLoss.all(by: plan, of: deployed.map(\.Spec)).filter { loss in
            !renamings.contains { $0.explains(loss) }
        }
        review.add(losses, by: plan, isAllowed: policy.overrides.loss)
        if !policy.overrides.loss {
            review.refusals += emptied(plan.secrets, .secrets) + emptied(plan.configs, .configs)
        }
        review.renamings = renamings
        for renaming in renamings {
            // The managers decide whether the task waits, and say so in their answer to the update.
            if case .volume = renaming.kind, !isPreview, !policy.overrides.newVolumes { continue }
            review.notices.append(renaming.notice(startsEmpty: policy.overrides.newVolumes))
        }
        let missing = try await missingExternalVolumes()
        if policy.isStrict {
            review.refusals += missing.map { $0 + ", or omit --strict" }
        } else {
            review.notices += missing
        }
        if !leftOver.isEmpty {
            review.notices.append(
                "not in the files or their active profiles, but kept without --prune: "
                    + "\(leftOver.count == 1 ? "service" : "services") \(leftOver.joined(separator: ", "))")
        }
        for conflict in try await succession.conflicts(engine) {
            if prunes || conflict.mayBeRenaming && !policy.overrides.sharedVolumes {
                review.handovers.append(conflict)
            } else {
                review.sharers.insert(conflict.former.ID)
                review.notices.append(
                    "services \(conflict.successor) and \(conflict.formerName) both write to volume \(conflict.volume)")
            }
        }
        review.notices += await splitVolumeNotices()
        return review
    }

    /// - Throws: ``CommandFailure`` with the review's refusals.
    func passedReview(prunes: Bool) async throws -> DeploymentReview {
        let review = try await review(prunes: prunes, isPreview: false)
        let refusals = review.refusals + (prunes ? [] : review.handovers.map(\.refusal))
        guard refusals.isEmpty else {
            throw CommandFailure("nothing was deployed: " + refusals.joined(separator: "\n"))
        }
        return review
    }
}
