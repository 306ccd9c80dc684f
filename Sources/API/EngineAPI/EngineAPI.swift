public import Access
public import ClusterModel
public import ClusterState
package import DockerSchema
import HTTPTypes
import HummingbirdCore
import NIOCore
import Primitives
public import Problems

/// Checks a service's spec against the cluster before it is proposed.
///
/// - Returns: warnings for the client.
/// - Throws: ``Failure`` with the status the client is to get; `invalidArgument` names the field.
public typealias ServiceCheck = @Sendable (_ spec: ServiceSpec, _ tables: ClusterTables) throws -> [String]

/// The Engine API's operations, implemented on the port protocols, such as ``ClusterPort``. Its own state is limited to
/// caches and bookkeeping, such as the nodes of remote execs and request metrics.
public struct EngineAPI: Sendable {
    package let cluster: any ClusterPort
    let images: any ImagePort
    let volumes: any VolumePort
    let node: any NodePort
    let containers: any ContainerPort
    let files: any ContainerFilePort
    let networks: any NetworkPort
    let remote: (any RemoteContainerPort)?
    let builds: any BuildPort
    /// The daemon runs it.
    public private(set) var buildKit: (any BuildKitPort)?
    /// If nil, a manager knows of other nodes' volumes only what is stored.
    let clusterVolumes: (any ClusterVolumePort)?
    /// If nil, the routes of backups answer that they are not supported.
    let backups: (any BackupPort)?
    let kitRestore: (any KitRestorePort)?
    /// If nil, a check for newer images answers that it is not supported.
    let imageChecks: (any ImageCheckPort)?
    /// If nil, every request to a receiver fails.
    let notifications: (any NotificationPort)?
    let metrics: (any MetricsPort)?
    let curves: CurveRecorder
    let registry: any RegistryPort
    let uploads = RegistryUploads()
    let requests = RequestFigures()
    let scrapes = Scrapes()
    let remoteExecs = RemoteExecs()
    let execLosses = ExecLosses()
    let watchers = ContainerWatchers()
    let receipts = ContentReceipts()
    /// Whether a manager has checked the request, and forwarded it to this node.
    var isForwarded = false
    let encoded = EncodedObjects()
    let audit: AuditWriter
    /// False for requests that a manager has forwarded, and recorded.
    var recordsCalls = true
    /// The log of the node's events, which the daemon runs.
    public let nodeEvents: NodeEventLog
    let usageFeed: UsageFeed
    /// Logs the failure of a write that must not fail its request.
    let warn: @Sendable (String) -> Void
    let check: ServiceCheck
    let endContainers: MachineEnd
    /// Whom this copy of the API serves.
    public private(set) var caller = Caller.root
    /// Set if the caller is a stored user.
    var grant: Grant?
    /// The deployment that the request says it belongs to.
    var deploymentID: String?
    /// Sets and removes a record at a new DNS provider. If nil, no provider is accepted.
    let tryDNSProvider: (@Sendable (ACMESettings) async throws -> Void)?
    /// Names the program or container that would keep the front door from a TCP port of this node.
    let doorRival: @Sendable (UInt16) async -> String?
    /// Why this manager does not serve the dashboard with these settings; nil if it does.
    let dashboardFault: @Sendable (ServedDashboard) -> String?
    let users: UserGate
    /// The listeners for users, which the daemon runs.
    let userListeners: UserListeners?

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
        imageChecks: (any ImageCheckPort)? = nil,
        tryDNSProvider: (@Sendable (ACMESettings) async throws -> Void)? = nil,
        doorRival: @escaping @Sendable (UInt16) async -> String? = { _ in nil },
        dashboardFault: @escaping @Sendable (ServedDashboard) -> String? = { _ in nil },
        appliedTables: @escaping @Sendable () -> ClusterTables? = { nil },
        userListeners: UserListeners? = nil, curves: CurveRecorder? = nil,
        buildKit: (EngineAPI) -> (any BuildKitPort)? = { _ in nil },
        warn: @escaping @Sendable (String) -> Void = { _ in }, endContainers: @escaping MachineEnd,
        check: @escaping ServiceCheck = { _, _ in [] }
    ) {
        self.cluster = cluster
        audit = AuditWriter(cluster)
        self.images = images
        self.volumes = volumes
        self.node = node
        self.containers = containers
        nodeEvents = NodeEventLog(containers.containerEvents())
        usageFeed = UsageFeed { containers.usageMeter() }
        self.files = files
        self.networks = networks
        self.remote = remote
        self.builds = builds
        self.metrics = metrics
        self.curves = curves ?? CurveRecorder(containers: containers, metrics: metrics)
        self.registry = registry
        self.warn = warn
        self.check = check
        self.endContainers = endContainers
        self.clusterVolumes = clusterVolumes
        self.backups = backups
        self.kitRestore = kitRestore
        self.notifications = notifications
        self.imageChecks = imageChecks
        self.tryDNSProvider = tryDNSProvider
        self.doorRival = doorRival
        self.dashboardFault = dashboardFault
        self.userListeners = userListeners
        users = UserGate(applied: appliedTables) { cluster.now() }
        self.buildKit = buildKit(self)
    }

    /// A copy for one caller's connections. It shares all caches and bookkeeping with this one.
    public func acting(as caller: Caller) -> EngineAPI {
        var copy = self
        copy.caller = caller
        return copy
    }

    /// The cluster state.
    ///
    /// - Throws: ``Failure`` with code `unavailable` and Docker's message unless this node is an active manager.
    func managerTables() async throws -> ClusterTables {
        if let refusal = DockerTexts.refusal(of: await cluster.membership()) { throw refusal }
        let tables = try await cluster.tables()
        if let grant { try grant.check(tables.users[grant.user], at: cluster.now()) }
        return tables
    }

    /// Proposes the changes that `change` derives from the newest state, and retries on a conflict with the cluster's
    /// own writes.
    ///
    /// A conflict with another user's write is not retried: `change` compares the spec version and throws.
    ///
    /// - Parameter picksName: also retry if a name is taken, because `change` picks a free one for its new object.
    /// - Returns: the new version of the changed objects; nil if there was nothing to change.
    @discardableResult
    package func write(
        picksName: Bool = false, _ change: (ClusterTables) async throws -> [Change]
    ) async throws -> Docker.ObjectVersion? {
        var attempt = 1
        while true {
            let tables = try await managerTables()
            var changes = try admitted(try await change(tables), in: tables)
            guard !changes.isEmpty else { return nil }
            changes += try fence(changes, in: tables)
            do {
                return Docker.ObjectVersion(Index: try await propose(changes, in: tables))
            } catch let failure as Failure
                where failure.code == .conflict || picksName && failure.code == .alreadyExists
            {
                guard attempt < EngineLimits.writeAttempts else { throw failure }
                attempt += 1
            }
        }
    }

    /// Proposes a new object that depends on no other. Name conflicts are detected when the transaction is applied, so
    /// the state is read only for a deployer's policy, and for the audit log.
    func create(_ object: ClusterObject) async throws {
        if let refusal = DockerTexts.refusal(of: await cluster.membership()) { throw refusal }
        guard caller.isAdministrator else {
            let tables = try await managerTables()
            _ = try await propose(try admitted([.create(object)], in: tables), in: tables)
            return
        }
        if let tables = await cluster.appliedTables(), tables.keepsAudit {
            _ = try await propose([.create(object)], in: tables)
        } else {
            _ = try await cluster.propose(Transaction([.create(object)], time: cluster.now()))
        }
    }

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

/// A request with its decoded target.
struct Exchange: Sendable {
    var request: Request
    var target: RequestTarget
    /// The request's connection.
    var channel: any Channel

    var eventLoop: any EventLoop { channel.eventLoop }
    var query: Query { target.query }

    /// The whole JSON body.
    ///
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the malformed field.
    func body<Value: Codable & Sendable>(_ type: Value.Type) async throws -> DockerSchema.RequestBody<Value> {
        try DockerSchema.RequestBody(decoding: try await wholeBody().readableBytesView, as: type)
    }

    /// - Throws: ``Failure`` with code `invalidArgument` if the body exceeds the size limit for JSON.
    func wholeBody(limit: Int = EngineLimits.jsonBodyBytes) async throws -> ByteBuffer {
        do {
            return try await request.body.collect(upTo: limit)
        } catch is NIOTooManyBytesError {
            throw Failure(.invalidArgument, "the request body is larger than \(limit) bytes")
        }
    }

    /// The credentials in `X-Registry-Auth`; nil if the header is missing or holds an empty object.
    func sentCredentials() throws(Failure) -> APICredentials? {
        let credentials = try object(Docker.AuthConfig.self, inHeader: "X-Registry-Auth").map {
            APICredentials($0)
        }
        return credentials == APICredentials() ? nil : credentials
    }

    /// Decodes a header's base64-encoded JSON. Returns nil if the header is missing or holds `null`, which Go clients
    /// send for no value.
    func object<Value: Decodable>(_ type: Value.Type, inHeader header: String) throws(Failure) -> Value? {
        guard let name = HTTPField.Name(header), let text = request.headers[name], !text.isEmpty else { return nil }
        guard let bytes = DockerJSON.bytes(base64: text) else {
            throw Failure(.invalidArgument, "\(header): not base64")
        }
        return try DockerJSON.decode(Value?.self, from: bytes)
    }
}

extension APICredentials {
    init(_ account: Docker.AuthConfig) {
        self.init(
            username: account.username ?? "", password: account.password ?? "",
            serverAddress: account.serveraddress ?? "", identityToken: account.identitytoken ?? "",
            registryToken: account.registrytoken ?? "")
    }
}
