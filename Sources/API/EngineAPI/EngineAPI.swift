import Access
public import ClusterAPI
public import ClusterModel
public import ClusterState
public import ContainerAPI
public import EngineCore
public import EnginePorts
import FileAPI
public import ImageAPI
public import MonitorAPI
import NodeAPI
public import Problems
public import UserAPI

/// The whole API for one caller. It gives each part the ports that the part uses, and keeps what the server needs to
/// admit, count and forward requests.
public struct EngineAPI: EnginePart {
    /// A class, because the server copies the API for each request.
    private final class Parts: Sendable {
        let image: ImageAPI
        let container: ContainerAPI
        let node: NodeAPI
        let monitor: MonitorAPI
        let cluster: ClusterAPI
        let user: UserAPI
        let file: FileAPI

        init(
            image: ImageAPI, container: ContainerAPI, node: NodeAPI, monitor: MonitorAPI, cluster: ClusterAPI,
            user: UserAPI, file: FileAPI
        ) {
            self.image = image
            self.container = container
            self.node = node
            self.monitor = monitor
            self.cluster = cluster
            self.user = user
            self.file = file
        }
    }

    package var context: CallerContext
    private let parts: Parts
    let requests: RequestFigures
    let users: UserGate
    let remoteExecs = RemoteExecs()

    public var imageAPI: ImageAPI { parts.image.acting(in: context) }
    var containerAPI: ContainerAPI { parts.container.acting(in: context) }
    var nodeAPI: NodeAPI { parts.node.acting(in: context) }
    var monitorAPI: MonitorAPI { parts.monitor.acting(in: context) }
    public var clusterAPI: ClusterAPI { parts.cluster.acting(in: context) }
    var userAPI: UserAPI { parts.user.acting(in: context) }
    var fileAPI: FileAPI { parts.file.acting(in: context) }

    var containers: any ContainerPort { parts.container.containers }
    var remote: (any RemoteContainerPort)? { parts.container.remote }
    /// The log of the node's events, which the daemon runs.
    public var nodeEvents: NodeEventLog { parts.container.nodeEvents }

    /// - Parameters:
    ///   - remote: lets managers reach containers on other nodes. If nil, those containers are not found.
    ///   - metrics: if nil, `GET /metrics` reports only containers and requests.
    ///   - buildKit: makes the BuildKit server, which pushes through the API that it gets.
    ///   - appliedTables: the state that this manager has applied, without waiting. While it is nil, no user is admitted.
    ///   - check: runs after the built-in checks of names and amounts.
    public init(
        cluster: any ClusterPort, images: any ImagePort, volumes: any VolumePort, node: any NodePort,
        containers: any ContainerPort, files: any ContainerFilePort, networks: any NetworkPort,
        remote: (any RemoteContainerPort)? = nil, builds: any BuildPort, metrics: (any MetricsPort)? = nil,
        registry: any RegistryPort, clusterVolumes: (any ClusterVolumePort)? = nil, backups: (any BackupPort)? = nil,
        kitRestore: (any KitRestorePort)? = nil, notifications: (any NotificationPort)? = nil,
        imageChecks: (any ImageCheckPort)? = nil, identityProvider: (any ProviderPort)? = nil,
        storedFiles: (any StoredFilePort)? = nil,
        tryDNSProvider: (@Sendable (ACMESettings) async throws -> Void)? = nil,
        doorRival: @escaping @Sendable (UInt16) async -> String? = { _ in nil },
        dashboardFault: @escaping @Sendable (ServedDashboard) -> String? = { _ in nil },
        appliedTables: @escaping @Sendable () -> ClusterTables? = { nil },
        userListeners: UserListeners? = nil, curves: CurveRecorder? = nil,
        buildKit: (ImageAPI) -> (any BuildKitPort)? = { _ in nil },
        warn: @escaping @Sendable (String) -> Void = { _ in }, endContainers: @escaping MachineEnd,
        check: @escaping ServiceCheck = { _, _ in [] }
    ) {
        context = CallerContext(cluster: cluster, localTables: { metrics?.cluster()?.tables }, warn: warn)
        requests = RequestFigures()
        users = UserGate(applied: appliedTables) { cluster.now() }
        var image = ImageAPI(context, images: images, builds: builds, registry: registry, containers: containers)
        image.buildKit = buildKit(image)
        let container = ContainerAPI(context, containers: containers, files: files, images: images, remote: remote)
        parts = Parts(
            image: image, container: container,
            node: NodeAPI(
                context, node: node, volumes: volumes, networks: networks, containers: containers, files: files,
                images: images, builds: builds, clusterVolumes: clusterVolumes, endContainers: endContainers),
            monitor: MonitorAPI(
                context, node: node, containers: containers, metrics: metrics,
                curves: curves ?? CurveRecorder(containers: containers, metrics: metrics),
                nodeEvents: container.nodeEvents, writeRequests: { [requests] in requests.write(to: &$0) }),
            cluster: ClusterAPI(
                context, images: image, networks: networks, clusterVolumes: clusterVolumes, backups: backups,
                kitRestore: kitRestore, imageChecks: imageChecks, notifications: notifications,
                tryDNSProvider: tryDNSProvider, doorRival: doorRival, dashboardFault: dashboardFault, check: check),
            user: UserAPI(
                context, appliedTables: appliedTables, userListeners: userListeners, provider: identityProvider,
                revokeConnections: { [users] in users.revoke() }),
            file: FileAPI(context, files: storedFiles))
    }
}
