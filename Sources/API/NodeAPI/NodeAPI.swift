public import EngineCore
package import EnginePorts

/// The part of Docker's API for the node as a whole: its volumes, its networks, its facts and its use of the disk.
public struct NodeAPI: EnginePart {
    package var context: CallerContext
    let node: any NodePort
    let volumes: any VolumePort
    let networks: any NetworkPort
    let containers: any ContainerPort
    let files: any ContainerFilePort
    let images: any ImagePort
    let builds: any BuildPort
    /// If nil, no service claims a volume.
    let clusterVolumes: (any ClusterVolumePort)?
    let endContainers: MachineEnd

    package init(
        _ context: CallerContext, node: any NodePort, volumes: any VolumePort, networks: any NetworkPort,
        containers: any ContainerPort, files: any ContainerFilePort, images: any ImagePort, builds: any BuildPort,
        clusterVolumes: (any ClusterVolumePort)?, endContainers: @escaping MachineEnd
    ) {
        self.context = context
        self.node = node
        self.volumes = volumes
        self.networks = networks
        self.containers = containers
        self.files = files
        self.images = images
        self.builds = builds
        self.clusterVolumes = clusterVolumes
        self.endContainers = endContainers
    }
}
