public import Primitives

/// A kind of state that was added after version 0.1.0.
///
/// A program silently drops fields that it does not know, so managers would diverge and nodes would ignore settings. A
/// feature is therefore written only once every node can read it, in a format that older programs reject as a whole.
/// From then on, older nodes cannot join.
///
/// A message declares the features that it uses in its `fields(_:)`, with `MessageCoder.uses(_:if:)`.
public enum StoredFeature: UInt8, Hashable, Sendable, CaseIterable, CustomStringConvertible {
    case swapLimit
    case volumeDriver
    case volumeLabels
    case containerAttachment
    case virtualIP
    /// A service in a ``PredefinedNetwork``.
    case predefinedNetwork
    case addressRange
    case serviceAddress
    /// Operators of ``Constraint`` that Docker does not have.
    case constraintOperator
    case genericResource
    case imagePlatform
    /// `Service.rebalance` and the related task fields.
    case rebalance
    case slotHome
    case revision
    case hostSettings
    /// `Mount.subpath`, and images as sources of mounts.
    case partialMount
    case bindRecursion
    case containerHook
    case job
    case macvlan
    case readiness
    case autoscaling
    case registryLogin
    case payloadTemplate
    case nodeKey
    case clusterImage
    case agentPort
    case conflictCheck
    case nodeSlot
    case nodeVolume
    /// Several `Service.virtualIPs` in one network.
    case stableName
    /// `Cluster.transfers` and `ClusterTask.dataTime`.
    case volumeTransfer
    case backupRepository
    /// Routes of services, certificates, and the settings and status of the front door.
    case frontDoor
    /// The ports at which tasks listen, and a start period without a readiness probe.
    case listeningPort
    case failedRevision
    case hookAlias
    /// The ``Cause`` of a status.
    case cause
    /// ``VolumeIdentity``, and the bindings of slots to it.
    case volumeIdentity
    /// The lease that a standby copy's node grants to its source.
    case standbyLease
    /// Reports about the state of standby copies, backups and repositories.
    case volumeProtection
    /// Users, confined stacks, authors and the audit log.
    case access
    /// A stack's repository and key.
    case stackSource
    /// A commit's warnings, inputs and approval, and the variables and secrets of previews.
    case commitReview
    case notification
    /// ``TaskStatus/quotedBytes`` and its likes, and the cause of a transfer's fault.
    case quote
    case nodeCondition
    /// The counts of a ``VolumeCopy``, ``FreezeCost``, and ``VolumeData/isBeingFilled``.
    case refreshCount
    /// Spellings in a ``CronExpression``: `*/60`, `?`, `fri-sun`, `monday` and `@Daily`.
    case scheduleSyntax
    case storedVolume
    case deployment
    case nodeRoutes
    case otherAddress
    /// ``NodeCondition/diskUsers``.
    case diskUser
    /// `Service.slotAddresses` and ``NetworkAttachment/isInherited``.
    case slotAddress
    case unguardedPort
    case formerHostname
    case sidecar
    /// ``EgressRule`` and ``AllowedClients``.
    case trafficGuard
    case userNamespace
    /// `Service.sentForm` and `Service.wasLastUpdateUnchanged`.
    case sentForm
    /// ``RecoveryKit``, and the marks of a recovery and of a drill.
    case recoveryKit
    case dismissedAdvice
    case demand
    case history
    case sourceEdition
    case stackVariable
    case routeFault
    case commandLease
    /// A route's `compress`, `sticky` and `redirects`.
    case routeOption
    case maintenance
    case awaitedData
    case stackRestore
    /// ``JobSchedule/timeout`` and ``JobSetback``.
    case jobTimeout
    /// ``BoundFolder``, ``ClusterTask/createdFolders`` and ``DataLoss/isFolder``.
    case boundFolder
    /// The fields that ``ServiceProcedure/withoutFileReading`` removes.
    case fileReading
    /// ``TaskFindings``, ``TakenPort`` and ``DoorStatus/refusingRoutes``.
    case finding
    case shortfall
    case kitScope
    case imageUpdate
    case messageChannel
    case dnsProvider
    case doorPort
    case backendTLS
    case imageProbation
    /// ``BoundFolder/cameFrom`` and ``BoundFolder/isSuperseded``.
    case folderSwitch
    /// ``ContainerSpec/startSteps`` and ``ServiceProcedure/appliesStartSteps``.
    case startStep
    /// ``KitDump``, which an older leader would not run.
    case kitDump
    case joinedWriter
    /// ``StackRecord/stoppedAt`` and ``StackRecord/startedAt``.
    case stackStop
    /// ``WrittenFiles`` and ``FilesReference``.
    case keptFile
    /// ``PersonalLogin``, and the link that sets one.
    case personalLogin
    case dashboardDoor
    /// `Cluster.unheardRemovals`.
    case unheardRemoval
    /// ``ContainerStatus/writtenBinds`` and ``BoundFolder/hasWrites``.
    case folderWrite
    /// ``NodeDescription/oldCopies`` and ``VolumeData/expiresAt``.
    case oldCopy
    /// ``VolumeTransfer/mayLackWrites`` and ``DataLoss/dataTime``.
    case takeoverLoss
    /// ``KitScope/savesAbsoluteBinds`` and ``SurveyedContainer/isRemovedAtEnd``.
    case absoluteBinds
    /// ``Network/knownAddresses``.
    case knownAddress
    /// ``Service/isSpread``.
    case spreadService

    /// The first version that reads it.
    public var since: EngineVersion {
        switch self {
        case .swapLimit, .volumeDriver, .volumeLabels, .containerAttachment, .virtualIP, .predefinedNetwork,
            .addressRange, .serviceAddress, .constraintOperator, .genericResource, .imagePlatform, .rebalance,
            .slotHome, .revision, .hostSettings, .partialMount, .containerHook, .job, .macvlan,
            .readiness, .autoscaling, .registryLogin, .payloadTemplate, .nodeKey, .clusterImage, .agentPort:
            EngineVersion(0, 2, 0)
        case .bindRecursion, .conflictCheck, .nodeSlot, .nodeVolume, .stableName, .volumeTransfer, .backupRepository,
            .frontDoor:
            EngineVersion(0, 3, 0)
        case .cause, .listeningPort, .failedRevision, .hookAlias, .volumeIdentity, .standbyLease, .volumeProtection,
            .access, .stackSource:
            EngineVersion(0, 5, 0)
        case .folderWrite: EngineVersion(0, 10, 0)
        case .absoluteBinds: EngineVersion(0, 10, 0)
        case .imageProbation: EngineVersion(0, 9, 0)
        case .knownAddress, .spreadService: EngineVersion(0, 10, 0)
        case .startStep, .kitDump, .joinedWriter, .stackStop, .keptFile: EngineVersion(0, 9, 0)
        case .personalLogin, .dashboardDoor, .unheardRemoval: EngineVersion(0, 9, 0)
        case .oldCopy, .takeoverLoss: EngineVersion(0, 10, 0)
        case .fileReading: EngineVersion(0, 8, 0)
        case .shortfall: EngineVersion(0, 8, 0)
        case .folderSwitch: EngineVersion(0, 9, 0)
        case .finding: EngineVersion(0, 8, 0)
        case .diskUser: EngineVersion(0, 9, 0)
        case .kitScope, .imageUpdate, .messageChannel, .dnsProvider, .doorPort, .backendTLS: EngineVersion(0, 8, 0)
        case .boundFolder: EngineVersion(0, 7, 0)
        case .sidecar, .trafficGuard, .formerHostname, .userNamespace: EngineVersion(0, 7, 0)
        case .commandLease, .routeFault, .jobTimeout, .maintenance: EngineVersion(0, 7, 0)
        case .routeOption: EngineVersion(0, 7, 0)
        case .history, .demand, .recoveryKit, .awaitedData: EngineVersion(0, 7, 0)
        case .stackRestore: EngineVersion(0, 8, 0)
        case .commitReview, .quote, .slotAddress, .scheduleSyntax: EngineVersion(0, 6, 0)
        case .nodeCondition, .notification, .refreshCount, .storedVolume, .deployment, .nodeRoutes, .otherAddress:
            EngineVersion(0, 6, 0)
        case .unguardedPort, .sentForm, .dismissedAdvice, .sourceEdition, .stackVariable: EngineVersion(0, 7, 0)
        }
    }

    /// The format of transactions that use the feature, and of all later snapshots. Features of the same version share
    /// a format.
    public var format: UInt8 {
        if since < EngineVersion(0, 3, 0) { return 3 }
        if since < EngineVersion(0, 5, 0) { return 4 }
        if since < EngineVersion(0, 6, 0) { return 5 }
        if since < EngineVersion(0, 7, 0) { return 6 }
        if since < EngineVersion(0, 8, 0) { return 7 }
        if since < EngineVersion(0, 9, 0) { return 8 }
        return since < EngineVersion(0, 10, 0) ? 9 : 10
    }

    /// The format of the newest feature. A state in this format already allows every feature.
    public static let newestFormat = allCases.map(\.format).max() ?? 1

    public var description: String {
        switch self {
        case .swapLimit: "a limit of swap"
        case .volumeDriver: "a volume with a driver or options"
        case .volumeLabels: "a volume with labels"
        case .containerAttachment: "a container in an attachable network"
        case .virtualIP: "a virtual IP"
        case .predefinedNetwork: "a service in the network bridge, host or none"
        case .addressRange: "an overlay network with a range of addresses or reserved ones"
        case .serviceAddress: "a service with an address of its own"
        case .constraintOperator: "a constraint with in, notin, exists or notexists"
        case .genericResource: "a resource of a kind that people name"
        case .imagePlatform: "a service whose image's platforms are known"
        case .rebalance: "a rebalance"
        case .slotHome: "a service whose tasks stay with their volumes"
        case .revision: "a revision of a service or stack"
        case .hostSettings: "a service with devices, privileges, namespaces or further limits of its nodes"
        case .partialMount: "a service that mounts an image or a part of a volume"
        case .bindRecursion: "a bind with an option for the mounts below its folder"
        case .startStep: "a service with pre_start"
        case .joinedWriter: "a service that may be another one by a new name"
        case .stackStop: "the stop of a stack"
        case .keptFile: "a kept file of a stack"
        case .personalLogin: "a user's password"
        case .dashboardDoor: "the enabled dashboard"
        case .unheardRemoval: "a node that was removed before it reported to a restored cluster"
        case .kitDump: "a command before the backups of a recovery kit"
        case .containerHook: "a service with post_start or pre_stop hooks"
        case .maintenance: "the maintenance of a stack"
        case .routeOption: "a route with compress, sticky or redirects"
        case .finding: "a finding about a task, a route or a port"
        case .routeFault: "a route whose requests fail"
        case .jobTimeout: "the timeout of a scheduled job"
        case .commandLease: "a command in a new container of a service"
        case .job: "a job"
        case .macvlan: "a macvlan network"
        case .readiness: "a service whose tasks are asked whether they are ready"
        case .autoscaling: "a service that autoscales"
        case .registryLogin: "an account at a registry for the whole cluster"
        case .payloadTemplate: "a secret or config that is a template"
        case .nodeKey: "the key of a node"
        case .clusterImage: "an image that is pushed to the cluster"
        case .agentPort: "a node that others call at another port than the usual one"
        case .conflictCheck: "a check for conflicts when a change is applied"
        case .nodeSlot: "a global service whose slots are named after their nodes"
        case .scheduleSyntax: "a schedule with */60, */24, ?, fri-sun, a whole name or @Daily"
        case .nodeCondition: "a condition of a node"
        case .nodeVolume: "the volumes of a node"
        case .stableName: "a service with two virtual IPs in a network"
        case .volumeTransfer: "a move or standby copy of a volume"
        case .backupRepository: "a repository for backups"
        case .failedRevision: "a revision that is marked as failed"
        case .hookAlias: "a choice of the name that the DNS hook gets"
        case .frontDoor: "the front door for HTTP"
        case .volumeIdentity: "the identity of a volume"
        case .standbyLease: "a lease from the node of a standby copy"
        case .volumeProtection: "the state of a volume's protection"
        case .notification: "a receiver of notifications"
        case .access: "a user or a confined stack"
        case .commitReview: "the approval of a commit, or a variable or secret for previews"
        case .stackSource: "a stack's repository or key"
        case .storedVolume: "the record of a volume"
        case .boundFolder: "the record of a bind"
        case .deployment: "the record of a deployment"
        case .recoveryKit: "a recovery kit"
        case .folderSwitch: "the record of a move to another node's folder"
        case .knownAddress: "the record of the addresses that nodes know"
        case .spreadService: "the record of replicas that run on several nodes"
        case .oldCopy: "an old copy of a volume"
        case .takeoverLoss: "the record of a takeover without the last writes"
        case .folderWrite: "the record of a write to a bind"
        case .kitScope: "the choice of folders for a recovery kit"
        case .absoluteBinds: "a recovery kit that saves binds with absolute paths"
        case .imageUpdate: "the check or automatic update of images"
        case .imageProbation: "the probation of an updated image"
        case .messageChannel: "a receiver of notifications by mail or Telegram"
        case .dnsProvider: "the token of a DNS provider"
        case .doorPort: "another port of the front door"
        case .backendTLS: "a route to tasks that speak HTTPS"
        case .history: "the history of problems"
        case .refreshCount: "the count of a copy's refreshes"
        case .stackRestore: "the restore of a stack"
        case .awaitedData: "the wait for a backup"
        case .nodeRoutes: "the routes of a node"
        case .unguardedPort: "the ports that a node's firewall leaves open"
        case .shortfall: "the shortfalls of a node"
        case .sidecar: "a service in the network of another"
        case .userNamespace: "a user namespace"
        case .trafficGuard: "a service with x-egress or x-allow"
        case .diskUser: "a report of what fills a disk"
        case .otherAddress: "a node with a separate address for the overlay"
        case .formerHostname: "the former host name of a node"
        case .slotAddress: "a replica that keeps its address"
        case .demand: "a demand for --userns, --pids or --egress"
        case .dismissedAdvice: "the dismissal of advice"
        case .sourceEdition: "the edition of a followed stack"
        case .fileReading: "the edition of a deployed stack"
        case .stackVariable: "a stored variable of a stack"
        case .quote: "an error that quotes a command"
        case .sentForm: "the form in which a spec was sent"
        case .cause: "the cause of a status"
        case .listeningPort: "a start period without a readiness probe"
        }
    }
}

/// State shared by the messages of a transaction during encoding or decoding.
public final class TransactionContext {
    /// Task specs, each stored once, because tasks that change together usually belong to one service.
    public internal(set) var specs: [Shared<TaskSpec>]
    /// The features that the encoded transaction uses.
    public var features: [StoredFeature] { StoredFeature.allCases.filter { marks.contains($0.rawValue) } }
    var marks = MessageMarks()
    /// Set while decoding with a cache.
    var cache: SpecCache?
    /// Whether tasks refer to their spec by its position in ``specs``.
    public let sharesSpecs: Bool
    private var numbers: [ObjectIdentifier: UInt32] = [:]

    public init(sharesSpecs: Bool) {
        self.sharesSpecs = sharesSpecs
        specs = []
    }

    /// Returns the spec's 1-based position in the list, adding it if necessary.
    func number(of spec: Shared<TaskSpec>) -> UInt32 {
        if let known = numbers[spec.place] { return known }
        // New tasks of a service have equal specs in separate boxes.
        if specs.last != spec { specs.append(spec) }
        let number = UInt32(specs.count)
        numbers[spec.place] = number
        return number
    }

    func spec(_ number: UInt32) throws(MessageError) -> Shared<TaskSpec> {
        guard number > 0 else { throw MessageError("spec", "missing") }
        guard number <= specs.count else { throw MessageError("shared_spec", "\(number) of \(specs.count)") }
        return specs[Int(number) - 1]
    }
}

extension MessageCoder {
    /// Records that a message contains data that programs without the feature would drop.
    mutating func uses(_ feature: StoredFeature, if isUsed: Bool) {
        if isUsed { marks.insert(feature.rawValue) }
    }
}

extension Transaction {
    /// Whether the transaction holds only task status reports without a cause, a quote, ports, findings or writes.
    /// Any new feature in them was already introduced by the tasks.
    private var isOfReports: Bool {
        changes.allSatisfy { change in
            guard case .observeTask(_, let status) = change else { return false }
            return status.statedCause == nil && status.quotedBytes == 0
                && status.container?.listeningPorts.isEmpty != false && status.container?.hasFindings != true
                && status.writtenBinds.isEmpty
        }
    }

    private var isOfTasks: Bool {
        changes.allSatisfy { change in
            switch change {
            case .create(.task), .update(.task, _), .delete(.task, _), .observeTask: true
            default: false
            }
        }
    }

    /// The features in the transaction that older programs could not read.
    public var features: [StoredFeature] { features(above: 0) }

    /// - Parameters:
    ///   - format: features of this or an older format are omitted.
    ///   - entryFormat: the first byte of the transaction's log entry, if there is one. It covers all features, which
    ///     saves encoding the numerous transactions of tasks again. Others are examined whatever their writer said.
    public func features(above format: UInt8, entryFormat: UInt8? = nil) -> [StoredFeature] {
        if format >= StoredFeature.newestFormat || isOfReports { return [] }
        if let entryFormat, entryFormat <= format, isOfTasks { return [] }
        let context = TransactionContext(sharesSpecs: true)
        _ = serialized(context: context)
        return context.features.filter { $0.format > format }
    }
}
