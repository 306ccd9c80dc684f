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
    package var consent: Consent = .loss
}
