package import ContainerAPI
public import EngineCore
package import EnginePorts
package import Telemetry

/// The part of the cluster's API that clients poll and follow: lists, logs, events, statistics and metrics.
public struct MonitorAPI: EnginePart {
    package var context: CallerContext
    let node: any NodePort
    let containers: any ContainerPort
    let metrics: (any MetricsPort)?
    let curves: CurveRecorder
    let nodeEvents: NodeEventLog
    /// Adds the server's figures of requests to a scrape.
    let writeRequests: @Sendable (inout Exposition) -> Void
    let scrapes = Scrapes()
    let encoded = EncodedObjects()

    package init(
        _ context: CallerContext, node: any NodePort, containers: any ContainerPort, metrics: (any MetricsPort)?,
        curves: CurveRecorder, nodeEvents: NodeEventLog, writeRequests: @escaping @Sendable (inout Exposition) -> Void
    ) {
        self.context = context
        self.node = node
        self.containers = containers
        self.metrics = metrics
        self.curves = curves
        self.nodeEvents = nodeEvents
        self.writeRequests = writeRequests
    }
}
