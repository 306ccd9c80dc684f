import ClusterModel
import ImageStore
import LinuxSystem
import Primitives
import SettingParsers
import Synchronization
import VolumeStore

/// The current step of a task's preparation, which the worker samples for the task's status message.
final class Preparation: Sendable {
    enum Step: Sendable {
        case pull(ImageReference, RegistryCredentials?)
        case rateLimit(registry: String)
        /// Mounting, filling and binding these volumes. Each of the three can block on a share's server.
        case volumes([String])
        case device(missing: String)
    }

    private let current = Mutex<(step: Step, since: Instant)?>(nil)

    /// - Parameter step: nil for work that is not reported.
    func begin(_ step: Step?) { current.withLock { $0 = step.map { ($0, Clock.now) } } }

    /// Replaces the step with one that continues it, and keeps the time at which it began.
    func proceed(to step: Step) { current.withLock { $0?.step = step } }

    /// Begins the wait for a device, or updates what is missing.
    func awaitDevice(missing: String) {
        current.withLock { $0 = (.device(missing: missing), $0?.since ?? Clock.now) }
    }

    /// The step, once it has lasted long enough to be worth a write to the managers' log.
    var slowStep: Step? {
        guard let (step, since) = current.withLock({ $0 }), Clock.now - since >= WorkerLimits.slowStepTime else {
            return nil
        }
        return step
    }
}

extension ContainerTasks {
    /// Describes a step for users; nil if there is nothing specific to say.
    func activity(of step: Preparation.Step?) async -> String? {
        switch step {
        case .pull(let image, let credentials):
            await images.progress(ofPull: image, credentials: credentials)?.text(for: image)
        case .rateLimit(let registry): "waiting for registry \(registry), which limits requests (HTTP 429)"
        // Only the volumes' records are read: their data directories may block.
        case .volumes(let names): Preparation.activity(awaiting: names.compactMap { try? volumes.folders.find($0) })
        case .device(let missing): "waiting for a device: \(missing)"
        case nil: nil
        }
    }
}

extension Preparation {
    /// `waiting for volume data (server nas)`; nil unless a volume depends on a file server or a plugin.
    static func activity(awaiting volumes: [Volume]) -> String? {
        let remote = volumes.compactMap { volume -> String? in
            guard volume.definition.driver.isEmpty else { return "\(volume.name) (plugin \(volume.definition.driver))" }
            guard let mount = try? LocalVolumeMount(volume.definition.options) else { return nil }
            return MountArguments(mount).server.map { "\(volume.name) (server \($0))" }
        }
        return remote.isEmpty ? nil : "waiting for volume " + remote.joined(separator: " or ")
    }
}
