public import EngineCore
package import EnginePorts

/// The part of Docker's API for this node's containers and execs, with their streams.
public struct ContainerAPI: EnginePart {
    package var context: CallerContext
    package let containers: any ContainerPort
    let files: any ContainerFilePort
    let images: any ImagePort
    package let remote: (any RemoteContainerPort)?
    package let nodeEvents: NodeEventLog
    let usageFeed: UsageFeed
    package let execLosses = ExecLosses()
    package let watchers = ContainerWatchers()

    package init(
        _ context: CallerContext, containers: any ContainerPort, files: any ContainerFilePort, images: any ImagePort,
        remote: (any RemoteContainerPort)?
    ) {
        self.context = context
        self.containers = containers
        self.files = files
        self.images = images
        self.remote = remote
        nodeEvents = NodeEventLog(containers.containerEvents())
        usageFeed = UsageFeed { containers.usageMeter() }
    }
}
