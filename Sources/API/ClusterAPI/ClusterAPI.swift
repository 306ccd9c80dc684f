package import ClusterModel
public import EngineCore
package import EnginePorts
package import ImageAPI
import Primitives
package import Problems

/// The part of the cluster's API that changes it: membership, services, stacks, sources, data and the front door.
public struct ClusterAPI: EnginePart {
    package var context: CallerContext
    private let images: ImageAPI
    let networks: any NetworkPort
    /// If nil, a manager knows of other nodes' volumes only what is stored.
    let clusterVolumes: (any ClusterVolumePort)?
    /// If nil, the routes of backups answer that they are not supported.
    let backups: (any BackupPort)?
    let kitRestore: (any KitRestorePort)?
    /// If nil, a check for newer images answers that it is not supported.
    let imageChecks: (any ImageCheckPort)?
    /// If nil, every request to a receiver fails.
    let notifications: (any NotificationPort)?
    /// Sets and removes a record at a new DNS provider. If nil, no provider is accepted.
    let tryDNSProvider: (@Sendable (ACMESettings) async throws -> Void)?
    /// Names the program or container that would keep the front door from a TCP port of this node.
    let doorRival: @Sendable (UInt16) async -> String?
    /// Why this manager does not serve the dashboard with these settings; nil if it does.
    let dashboardFault: @Sendable (ServedDashboard) -> String?
    let check: ServiceCheck

    package init(
        _ context: CallerContext, images: ImageAPI, networks: any NetworkPort, clusterVolumes: (any ClusterVolumePort)?,
        backups: (any BackupPort)?, kitRestore: (any KitRestorePort)?, imageChecks: (any ImageCheckPort)?,
        notifications: (any NotificationPort)?, tryDNSProvider: (@Sendable (ACMESettings) async throws -> Void)?,
        doorRival: @escaping @Sendable (UInt16) async -> String?,
        dashboardFault: @escaping @Sendable (ServedDashboard) -> String?, check: @escaping ServiceCheck
    ) {
        self.context = context
        self.images = images
        self.networks = networks
        self.clusterVolumes = clusterVolumes
        self.backups = backups
        self.kitRestore = kitRestore
        self.imageChecks = imageChecks
        self.notifications = notifications
        self.tryDNSProvider = tryDNSProvider
        self.doorRival = doorRival
        self.dashboardFault = dashboardFault
        self.check = check
    }

    /// Checks, pins and shares the images of services, for the same caller.
    var imageAPI: ImageAPI { images.acting(in: context) }
}

extension ClusterAPI {
    /// Checks that a user's update is based on the current spec version.
    ///
    /// - Throws: ``Failure`` with code `conflict` when another user's update came first.
    static func checkVersion(_ version: UInt64, _ meta: Meta, _ what: String) throws(Failure) {
        guard version == meta.specVersion else {
            throw Failure(
                .conflict,
                "update out of sequence: \(what) is at version \(meta.specVersion), the update is based on \(version); "
                    + "read it again and retry"
            ).because(.staleVersion)
        }
    }
}
