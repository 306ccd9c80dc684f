public import EngineCore
package import EnginePorts

/// The part of Docker's API for images and builds, and the cluster's own registry.
public struct ImageAPI: EnginePart {
    package var context: CallerContext
    let images: any ImagePort
    let builds: any BuildPort
    let registry: any RegistryPort
    let containers: any ContainerPort
    /// The daemon runs it.
    public var buildKit: (any BuildKitPort)?
    let uploads = RegistryUploads()
    let receipts = ContentReceipts()

    package init(
        _ context: CallerContext, images: any ImagePort, builds: any BuildPort, registry: any RegistryPort,
        containers: any ContainerPort
    ) {
        self.context = context
        self.images = images
        self.builds = builds
        self.registry = registry
        self.containers = containers
    }
}
