package import SwarmClient

/// Something that a deployment would lose or undo by accident. It stops the deployment before its first change.
package struct DeploymentLoss: Hashable, Sendable {
    /// The option with which a user accepts a loss.
    package enum Consent: String, Hashable, Sendable {
        case loss = "--allow-loss"
        case newVolumes = "--new-volumes"
        case sharedVolumes = "--allow-shared-volumes"
    }

    /// The harm and its cause, as a clause without a full stop. Viewers see it, so it has no value of a variable.
    package var summary: String
    /// The way to avoid the loss, as a sentence without a full stop. It does not name the ``consent``.
    package var remedy: String
    package var consent: Consent
    /// Whether the deployment can go on only with the plan that `--new-volumes` makes.
    var changesPlan: Bool = false

    package init(summary: String, remedy: String, consent: Consent = .loss) {
        self.summary = summary
        self.remedy = remedy
        self.consent = consent
    }

    /// The text of its box in the dashboard.
    package var question: String { "Deploy although \(summary). \(remedy)" }
}

extension [DeploymentLoss] {
    /// The first summaries in one clause.
    package var summary: String {
        let shown: [String] = prefix(CommandLimits.shownLosses).map(\.summary)
        return shown.joined(separator: "; ") + (count > shown.count ? "; and \(count - shown.count) more" : "")
    }

    /// The losses with the same way on, in the order of their first ones.
    package var groups: [[DeploymentLoss]] {
        var groups: [[DeploymentLoss]] = []
        for loss in self {
            if let index = groups.firstIndex(where: { $0[0].remedy == loss.remedy && $0[0].consent == loss.consent }) {
                groups[index].append(loss)
            } else {
                groups.append([loss])
            }
        }
        return groups
    }

    /// Two lines for each of the ``groups``: what would be lost, and the way on.
    package var statements: [String] {
        groups.map { "\($0.summary).\n\($0[0].remedy), or deploy anyway with \($0[0].consent.rawValue)." }
    }

    /// The failure of a deployment that cannot ask.
    package var failure: CommandFailure {
        CommandFailure("nothing was deployed: " + statements.joined(separator: "\nAlso, "))
    }
}

extension DeploymentPolicy {
    /// Goes on despite these losses. One that appears while the user decides still stops the deployment.
    package mutating func accept(_ losses: [DeploymentLoss]) {
        overrides.accepted.formUnion(losses.map(\.summary))
        if losses.contains(where: \.changesPlan) { overrides.newVolumes = true }
    }

    func accepts(_ loss: DeploymentLoss) -> Bool {
        if overrides.accepted.contains(loss.summary) { return true }
        switch loss.consent {
        case .loss: return overrides.loss
        case .newVolumes: return overrides.newVolumes
        case .sharedVolumes: return overrides.sharedVolumes
        }
    }
}
