package import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// How a stack is deployed. The defaults are those of `stack deploy`.
package struct DeploymentPolicy: Sendable {
    package enum FailureAction: Sendable {
        case keep, rollback
    }

    enum Origin: Hashable, Sendable {
        case user
        /// The revision is the return point of an interrupted attempt.
        case commit(returningTo: UInt64?)
    }

    /// The losses that the user accepts.
    package struct Overrides: Sendable {
        var loss: Bool
        var sharedVolumes: Bool
        var newVolumes: Bool
        /// The summaries of the losses to which the user has agreed one by one.
        var accepted: Set<String> = []

        package init(loss: Bool = false, sharedVolumes: Bool = false, newVolumes: Bool = false) {
            (self.loss, self.sharedVolumes, self.newVolumes) = (loss, sharedVolumes, newVolumes)
        }
    }

    let resolution: ImageResolution
    /// Whether a service with data may keep its image although its tag has moved. False if `always` was asked for.
    let holdsImages: Bool
    /// Whether the files differ from the deployed ones, for ``HeldImages``; nil if the services' specs decide that.
    package var changesFiles: Bool?
    /// Whether services and objects that the files lack are removed.
    let prunes: Bool
    package var wait = Waiting()
    /// Whether a crash gets the advice to correct the program or its settings.
    package var blamesSettings: Bool = true
    package var registry = RegistryChoice()
    /// Nil keeps the changes, except that a service whose new tasks crash goes back by itself.
    package var onFailure: FailureAction?
    /// Whether unchanged jobs run again too.
    package var runsJobs = false
    /// Whether images with a `build` section are built even if they exist.
    package var buildsAll = false
    /// Whether an external volume that no node has refuses the deployment.
    package var isStrict = false
    package var overrides = Overrides()
    /// Whether services that were taken over keep their containers' images, as with `docker compose up -d`.
    package var keepsTakenImages: Bool = false
    package var way: DeploymentWay = .folder
    /// Whether the review also names the Compose projects on the daemon's machine that cause no loss.
    package var looksForCompose = false
    /// Whether a stopped stack stays stopped. Otherwise the deployment starts it.
    package var keepsStopped = false
    /// Whether tasks are replaced if a file that they bind has been edited since their start.
    package var deploysEditedFiles: Bool = true
    /// Whether the stack loses its kept files although no service changes, as `--keep-files=false` asks.
    package var removesKeptFiles: Bool = false
    private(set) var origin = Origin.user

    /// - Parameter resolution: nil for the default, which is `always` with ``holdsImages``.
    package init(resolution: ImageResolution?, prunes: Bool) {
        self.resolution = resolution ?? .always
        self.holdsImages = resolution != .always
        self.prunes = prunes
    }

    /// - Parameters:
    ///   - timeout: nil for the default.
    ///   - resolution: nil for the default.
    package static func commit(
        timeout: Duration? = nil, resolution: ImageResolution? = nil, returningTo revision: UInt64?
    ) -> DeploymentPolicy {
        var policy = DeploymentPolicy(resolution: resolution, prunes: true)
        (policy.origin, policy.onFailure, policy.keepsStopped) = (.commit(returningTo: revision), .rollback, true)
        if let timeout { policy.wait.limit = timeout }
        return policy
    }

    /// The return point of the interrupted attempt that a commit continues.
    var continuedRevision: UInt64? { if case .commit(let revision) = origin { revision } else { nil } }

    /// When to resolve a service's image. `pull_policy: always` raises `changed` to `always` for that service.
    func resolution(for service: ServicePlan) -> ImageResolution {
        if keepsTakenImages, !service.looksUpImage, service.hasTakenImage { return .changed }
        return resolution == .changed && service.looksUpImage ? .always : resolution
    }

    /// Whether the managers resolve the service's tag. With `always`, it is among the ``ResolvedImages``, and they only
    /// look up the platforms of an image that the files name by its digest.
    func leavesImageToManagers(_ service: ServicePlan?) -> Bool {
        guard let service else { return false }
        guard resolution(for: service) == .always else { return resolution(for: service) == .changed }
        return [service.spec.labels[StackLabels.image], service.preDeploy?.image].contains { $0?.contains("@") == true }
    }

    /// A commit's short timeout is meant for its own tasks, and does not cut the wait for the former ones.
    var rollbackWait: Waiting {
        origin == .user ? wait : Waiting(limit: wait.limit.map { max($0, DeploymentLimits.rollbackTimeout) })
    }
}

/// When a registry is asked which image a tag means.
package enum ImageResolution: String, CaseIterable, Sendable {
    case always, changed, never
}

/// Whether and how long a command waits for its result.
package struct Waiting: Sendable {
    /// Nil for no limit.
    var limit: Duration?
    let detach: Bool
    let quiet: Bool

    package init(limit: Duration? = .seconds(CommandLimits.waitSeconds), detach: Bool = false, quiet: Bool = false) {
        (self.limit, self.detach, self.quiet) = (limit, detach, quiet)
    }

    /// Omits the warnings about a possible outcome if the command waits for the actual one.
    package func relevant(_ warnings: [DaemonWarning]) -> [DaemonWarning] {
        warnings.filter { detach || $0.cause != .listenerOptional }
    }
}
