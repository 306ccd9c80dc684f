import AgentCore
import ClusterModel
public import ImageStore
import Primitives

/// The images of tasks' containers.
extension ContainerTasks {
    /// Pulls an image unless it is present. No update check is needed, because the service's reference is pinned by
    /// digest.
    func image(_ name: String, for task: ClusterTask) async throws -> ImageSummary {
        let reference = try ImageReference(parsing: name)
        if await images.contains(reference) { return try await images.inspect(name) }
        let account = task.spec.container.account(for: name, among: task.logins)
        return try await images.pull(
            reference, credentials: account.map { RegistryCredentials(username: $0.username, password: $0.password) })
    }

    /// The images that unfinished tasks run or mount, and those of each service's last finished task here. A
    /// replacement or a job's next run usually needs the same image, which may not be in any registry.
    public var imagesInUse: [ContentDigest: ImageUser] {
        let users = (records.unended + records.lastEnded).flatMap { record in
            let task = record.task
            let (name, id) = ("\(task.name).\(task.id)", ContainerTasks.containerID(of: task.id))
            let user: ImageUser =
                record.phase == .ended ? .container(name: name, id: id) : .runningContainer(name: name, id: id)
            return records.images(of: task.id).map { ($0, user) }
        }
        return Dictionary(users) { min($0, $1) }
    }

    /// The ids of the images that the task mounts, by target path.
    func mountedImages(of task: ClusterTask) async throws -> [String: ContentDigest] {
        var found: [String: ContentDigest] = [:]
        for mount in task.spec.container.mounts {
            guard case .image(let name) = mount.source else { continue }
            found[mount.target] = try await image(name, for: task).id
        }
        return found
    }
}

extension LocalImages {
    /// Like ``layersForMount(imageID:)``, for several images; keys are preserved.
    public func layersForMount(imageIDs: [String: ContentDigest]) throws -> [String: [String]] {
        try imageIDs.mapValues { try layersForMount(imageID: $0) }
    }
}
