import ClusterModel
import Compose
import Deploying
import DockerSchema

/// The image of a deployed service, and the data that another image could convert.
struct RunningImage {
    let service: String
    /// The ``TaggedImage/name`` that its files have named.
    let tag: String
    let image: PinnedImage
    let hasData: Bool
    /// Whether it has the files of a known database server.
    let isDatabase: Bool
    private let task: TaskSpec

    var digest: Substring? { TaggedImage(image.name).digest }

    /// - Parameter hasOwnVolumes: whether a node reports anonymous volumes of it, such as those of its image.
    init(_ deployed: Docker.Service, hasOwnVolumes: Bool) {
        let spec = StackObjects().present(deployed).spec
        let container = spec.task.container
        service = spec.name
        task = spec.task
        image = PinnedImage(name: container.image, platforms: spec.task.placement.platforms)
        // A take-over may have given its copy of the image another name.
        let isTakenOver = TakenOver(of: deployed.Spec)?.image == container.image
        tag = TaggedImage(isTakenOver ? spec.labels[StackLabels.image] ?? container.image : container.image).name
        let written = container.mounts.filter { mount in
            if case .volume = mount.source { !mount.readOnly } else { mount.bindsData }
        }
        hasData = hasOwnVolumes || !written.isEmpty || container.hasUnnamedDatabase
        isDatabase = container.runsDatabaseServer || written.contains { container.hasDatabaseFiles(at: $0.target) }
    }

    /// Whether its data is still written by this tag after the deployment, also under another name of the service.
    func continues(in plan: StackPlan, prunes: Bool) -> Bool {
        if !prunes, plan.service(named: service) == nil { return true }
        return plan.services.contains { next in
            next.tag == tag && (next.spec.name == service || !next.spec.task.stores(sharedWith: task).isEmpty)
        }
    }
}

extension ServicePlan {
    /// The ``TaggedImage/name`` of its image.
    var tag: String { TaggedImage(spec.task.container.image).name }
}
