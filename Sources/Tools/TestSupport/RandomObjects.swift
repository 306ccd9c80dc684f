public import ClusterModel
public import NodeExchange
public import Primitives

/// Generates random valid objects of every kind. The same seed gives the same objects.
///
/// Optionals are set half of the time, lists and dictionaries have 0 to 3 elements, strings are sometimes empty or
/// non-ASCII, and numbers favor their type's bounds.
public struct RandomObjects: Sendable {
    public var random: SeededRandom

    public init(seed: UInt64) {
        random = SeededRandom(seed: seed)
    }

    public mutating func object() -> ClusterObject {
        switch Int.random(in: 0..<9, using: &random) {
        case 0: .cluster(cluster())
        case 1: .node(node())
        case 2: .service(service())
        case 3: .task(task())
        case 4: .network(network())
        case 5: .secret(secret())
        case 6: .revision(revision())
        case 7: .certificate(hostCertificate())
        default: .config(config())
        }
    }

    public mutating func revision() -> Revision {
        Revision(
            id: id(), meta: meta(), subject: flag() ? .service(id()) : .stack(text()), number: number(),
            since: timestamp(), services: list { $0.serviceSpec() }, unchanged: texts(), failed: texts())
    }

    public mutating func cluster() -> Cluster {
        var cluster = Cluster(
            id: id(), meta: meta(),
            spec: ClusterSpec(
                labels: pairs(), taskHistoryLimit: number(), heartbeatPeriod: duration(),
                certificateValidity: duration(), forceRotate: number()),
            authority: Authority(
                rootCertificate: text(), signingKey: text(),
                earlier: list { EarlierRoot(certificate: $0.text(), signingKey: $0.text(), crossSigned: $0.text()) },
                trustDigest: bytes(count: Bool.random(using: &random) ? 32 : 0)),
            tokens: JoinTokens(workerSecret: text(), managerSecret: text()),
            addressPools: list { $0.subnet() }, subnetPrefixLength: number(), dataPathPort: number(),
            revocations: list { $0.flag() ? .node($0.id()) : .member($0.number()) },
            unlockKey: maybe { UnlockKey(using: &$0.random) }, lineage: number(), logins: list { $0.registryLogin() },
            images: list {
                ClusterImage(
                    repository: $0.text(), tag: $0.text(), digest: $0.text(),
                    platform: Platform(architecture: $0.text(), os: $0.text()))
            }, transfers: list { $0.volumeTransfer() }, repositories: list { $0.backupRepository() })
        cluster.frontDoor = maybe { $0.frontDoor() } ?? FrontDoor()
        return cluster
    }

    public mutating func volumeTransfer() -> VolumeTransfer {
        var transfer = VolumeTransfer(
            id: id(), volumes: texts(), source: id(), target: id(), phase: pick(), since: timestamp(),
            slots: list { VolumeTransfer.Slot(service: $0.id(), number: $0.number()) }, interval: duration(),
            bytesPerSecond: number(), isOfDrain: flag(), fault: text(), dataTime: maybe { $0.timestamp() })
        transfer.sender = maybe { $0.senderStatus() }
        transfer.keepsCopy = flag()
        transfer.mayLackWrites = transfer.isOfDrain
        transfer.statedCause = maybe { Cause(name: $0.text(), subject: $0.text()) }
        transfer.quotedBytes = flag() ? 0 : 300
        transfer.keptAs = maybe { $0.volumeCopy() }
        return transfer
    }

    private mutating func senderStatus() -> SenderStatus {
        SenderStatus(
            run: number(), overdueAt: maybe { $0.timestamp() }, idleSince: maybe { $0.timestamp() }, hasEnded: flag())
    }

    public mutating func backupRepository() -> BackupRepository {
        var repository = BackupRepository(
            location: text(), password: text(), environment: pairs(), sshKey: text(), knownHosts: text(),
            authorities: text(), addedAt: timestamp())
        repository.check = maybe {
            RepositoryCheck(time: $0.timestamp(), passes: $0.number(), fault: $0.text(), damage: $0.text())
        }
        return repository
    }

    public mutating func volumeCopy() -> VolumeCopy {
        var copy = VolumeCopy(transfer: id(), stage: pick(), dataTime: maybe { $0.timestamp() })
        copy.lastOfRun = number()
        (copy.refreshes, copy.revertedFrom) = (copy.lastOfRun / 3, copy.lastOfRun / 2)
        return copy
    }

    private mutating func backupStatus() -> BackupStatus {
        var status = BackupStatus(
            savedAt: maybe { $0.timestamp() }, dueAt: maybe { $0.timestamp() }, fault: text(), keepFault: text())
        status.quotedBytes = flag() ? 0 : 300
        return status
    }

    public mutating func registryLogin() -> RegistryLogin {
        RegistryLogin(
            registry: text(), auth: RegistryAuth(username: text(), password: text()), updatedAt: timestamp())
    }

    public mutating func node() -> Node {
        Node(
            id: id(), meta: meta(),
            spec: NodeSpec(labels: pairs(), role: pick(), availability: pick()),
            description: maybe { $0.nodeDescription() }, status: nodeStatus(),
            manager: maybe { ManagerStatus(raftID: $0.number(), address: $0.text()) },
            attachments: list { $0.containerAttachment() })
    }

    public mutating func containerAttachment() -> ContainerAttachment {
        ContainerAttachment(
            container: id(), network: id(), names: texts(), asked: maybe { $0.address() },
            outcome: maybe { $0.flag() ? .given($0.address()) : .refused("!" + $0.text()) } ?? .waiting)
    }

    private mutating func nodeRoutes() -> NodeRoutes {
        var routes = NodeRoutes(list { $0.subnet() })
        routes.isSummary = flag()
        routes.shortfalls = list {
            Shortfall(.init(name: $0.text()), reason: $0.text(), remedy: $0.text(), service: $0.maybe { $0.id() })
        }
        routes.localOverlaps = list {
            NodeRoutes.LocalOverlap(network: $0.text(), subnet: $0.subnet(), route: $0.subnet())
        }
        routes.unguardedPorts = list {
            UnguardedPorts($0.pick(), first: $0.number(), last: $0.number(), tool: $0.pick())
        }
        routes.takenPorts = list {
            TakenPort($0.pick(), number: $0.number(), address: $0.maybe { $0.subnet().address }, owner: $0.text())
        }
        return routes
    }

    public mutating func nodeDescription() -> NodeDescription {
        var description = NodeDescription(
            hostname: text(), os: text(), architecture: text(), resources: resources(), engineVersion: text(),
            engineLabels: pairs(), overlayKey: bytes(count: Bool.random(using: &random) ? 32 : 0),
            overlayEndpoint: text(),
            certificate: maybe {
                CertificateInfo(
                    issuerSubject: $0.bytes(count: 20), issuerPublicKey: $0.bytes(count: 91),
                    trustDigest: $0.bytes(count: 32), expiresAt: $0.timestamp(),
                    keyDigest: $0.bytes(count: $0.flag() ? 32 : 0))
            }, agentPort: maybe { max(1, $0.number()) },
            volumes: maybe {
                $0.list {
                    NodeVolume(
                        name: $0.text(), usedAt: $0.timestamp(), usedBy: $0.text(), isMounted: $0.flag(),
                        service: $0.maybe { $0.id() }, copy: $0.maybe { $0.volumeCopy() }, transferFault: $0.text(),
                        backup: $0.maybe { $0.backupStatus() }, data: $0.maybe { $0.volumeData() })
                }
            })
        description.frontDoor = DoorStatus(isServing: flag(), fault: text())
        description.frontDoor.failingRoutes = list {
            RouteFault(
                service: $0.text(), route: $0.number(), since: $0.timestamp(), isSilent: $0.flag(), isCut: $0.flag())
        }
        description.frontDoor.refusingRoutes = description.frontDoor.failingRoutes.reversed()
        description.conditions = list {
            NodeCondition(
                kind: NodeCondition.Kind(name: $0.text()), since: $0.timestamp(), measured: $0.text(),
                silentPeers: $0.list { $0.id() })
        }
        for index in description.conditions.indices {
            description.conditions[index].diskUsers = description.conditions[index].silentPeers.map { peer in
                DiskUser(task: TaskID(value: peer.value), name: "\(peer)", bytes: 1, inodes: 2, isLive: true)
            }
        }
        description.deviceNames = texts()
        description.deviceFaults = texts()
        description.oldCopies = description.volumes?.reversed() ?? []
        description.removedVolumes = list { $0.volumeIdentity() }
        description.restoredAt = maybe { $0.timestamp() }
        description.routes = maybe { $0.nodeRoutes() }
        description.otherAddresses = list { $0.text() }
        description.formerHostnames = description.otherAddresses.reversed()
        return description
    }

    public mutating func volumeIdentity() -> VolumeIdentity {
        let handovers: [HandoverID] = list { $0.id() }
        return handovers.reduce(VolumeIdentity(lineage: id())) { $0.after($1) }
    }

    private mutating func volumeData() -> VolumeData {
        var data = VolumeData(
            identity: volumeIdentity(), origin: pick(), isWritten: flag(), target: text(), asideOf: text())
        data.isBeingFilled = flag()
        data.expiresAt = maybe { $0.timestamp() }
        return data
    }

    private mutating func volumeBinding() -> VolumeBinding {
        var binding = VolumeBinding(
            slot: number(), target: text(), volume: text(), identity: volumeIdentity(), node: id(),
            choice: maybe { VolumeBinding.Choice(source: $0.text()) })
        binding.kind = pick()
        binding.restore = maybe { VolumeBinding.Restore(time: $0.timestamp(), known: $0.list { $0.volumeIdentity() }) }
        return binding
    }

    public mutating func nodeStatus() -> NodeStatus {
        NodeStatus(state: pick(), message: text(), address: text(), since: timestamp())
    }

    public mutating func service() -> Service {
        var service = Service(
            id: id(), meta: meta(), spec: serviceSpec(), taskVersion: number(),
            previousSpec: maybe { $0.serviceSpec() },
            update: maybe { $0.updateStatus() }, ports: list { $0.port() },
            virtualIPs: list { VirtualIP(network: $0.id(), address: $0.address()) },
            rebalance: maybe {
                Rebalance(
                    state: $0.pick(), startedAt: $0.timestamp(), completedAt: $0.maybe { $0.timestamp() },
                    message: $0.text())
            }, homes: Dictionary(list { ($0.number(), $0.id()) }, uniquingKeysWith: { first, _ in first }),
            job: maybe {
                JobStatus(
                    startedAt: $0.maybe { $0.timestamp() }, decidedUntil: $0.timestamp(), obstacle: $0.text(),
                    setback: $0.maybe { JobSetback(since: $0.timestamp(), run: $0.number(), hasTimedOut: $0.flag()) },
                    lease: $0.maybe { CommandLease(service: $0.id(), renewals: $0.number()) })
            },
            autoscale: maybe {
                AutoscaleStatus(asked: $0.number(), changedAt: $0.timestamp(), message: $0.text())
            }, asleepSince: maybe { $0.timestamp() }, provenPorts: maybe { $0.versionPorts() })
        service.volumeBindings = list { $0.volumeBinding() }
        return service
    }

    private mutating func versionPorts() -> VersionPorts {
        var ports = VersionPorts(
            taskVersion: number(), ports: list { $0.number() }, hasEntryPort: flag(),
            unusedEntryPorts: list { $0.number() })
        (ports.admittedAddresses, ports.isRolledBack) = (list { $0.text() }, flag())
        return ports
    }

    public mutating func serviceSpec() -> ServiceSpec {
        ServiceSpec(
            name: text(), labels: pairs(), task: taskSpec(),
            mode: serviceMode(), update: updateConfig(),
            rollback: updateConfig(), endpointMode: pick(), ports: list { $0.port() })
    }

    public mutating func serviceMode() -> ServiceMode {
        switch ServiceMode.Kind.allCases.randomElement(using: &random) ?? .global {
        case .replicated: .replicated(number())
        case .global: .global
        case .replicatedJob: .replicatedJob(completions: number(), concurrent: number())
        case .globalJob: .globalJob
        }
    }

    public mutating func task() -> ClusterTask {
        var task = ClusterTask(
            id: id(), meta: meta(), serviceID: id(), slot: number(), nodeID: maybe { $0.id() }, name: text(),
            serviceName: text(), serviceVersion: number(), spec: taskSpec(), endpointMode: pick(),
            ports: list { $0.port() },
            networks: list { NetworkAttachment(network: $0.id(), address: $0.address(), aliases: $0.texts()) },
            desiredState: pick(), status: taskStatus(), notBefore: maybe { $0.timestamp() },
            genericResources: list { $0.genericResource() }, preferredNode: maybe { $0.id() }, awaitsSuccessor: flag(),
            stopsAfter: maybe { $0.duration() }, reportsUsage: flag(), logins: list { $0.registryLogin() },
            isOfJob: flag(), handsOnVolumes: flag(), dataTime: maybe { $0.timestamp() }, isCanary: flag(),
            predecessorPorts: maybe { $0.versionPorts() })
        task.volumeBindings = list { $0.volumeBinding() }
        let owner: TaskID? = maybe { $0.id() }
        task.change { $0.ownerTask = owner }
        return task
    }

    public mutating func taskStatus() -> TaskStatus {
        TaskStatus(
            state: pick(), timestamp: timestamp(), message: text(), error: text(),
            container: maybe {
                var container = ContainerStatus(
                    containerID: $0.text(), pid: $0.number(), exitCode: $0.maybe { $0.number() }, health: $0.pick(),
                    isReady: $0.maybe { $0.flag() })
                if container.isReady != nil { container.runningSince = $0.maybe { $0.timestamp() } }
                container.exposedPort = $0.number()
                container.listeningPorts = $0.list { $0.number() }
                container.findings.rawValue = $0.number()
                container.admittedAddresses = $0.list { $0.text() }
                container.writtenBinds = $0.list { $0.text() }
                return container
            }, isServing: Bool.random(using: &random))
    }

    public mutating func network() -> Network {
        Network(
            id: id(), meta: meta(),
            spec: NetworkSpec(
                name: text(), labels: pairs(), subnet: maybe { $0.subnet() }, range: maybe { $0.subnet() },
                gateway: maybe { $0.address() },
                reserved: Dictionary(list { ($0.text(), $0.address()) }, uniquingKeysWith: { first, _ in first }),
                isInternal: flag(), isAttachable: flag(), isIngress: flag(), driverOptions: pairs()),
            allocation: maybe { made in
                NetworkAllocation(
                    vni: made.number(), subnet: made.subnet(), gateway: made.address(), mtu: made.number(),
                    nodeAddresses: Dictionary(
                        made.list { ($0.id() as NodeID, $0.address()) }, uniquingKeysWith: { first, _ in first }))
            }, isRemoved: flag())
    }

    public mutating func secret() -> Secret {
        Secret(id: id(), meta: meta(), name: text(), labels: pairs(), data: someBytes(), isTemplate: flag())
    }

    public mutating func config() -> Config {
        Config(id: id(), meta: meta(), name: text(), labels: pairs(), data: someBytes(), isTemplate: flag())
    }

    public mutating func transaction() -> Transaction {
        var transaction = Transaction(list { $0.change() }, time: timestamp())
        transaction.id = number()
        transaction.refusesConflicts = flag()
        return transaction
    }

    public mutating func change() -> Change {
        switch Int.random(in: 0..<5, using: &random) {
        case 0: .create(object())
        case 1: .update(object(), bySpec: flag())
        case 2: .delete(object().key, version: maybe { $0.number() })
        case 3: .observeTask(id(), taskStatus())
        default: .observeNode(id(), nodeStatus(), maybe { $0.nodeDescription() })
        }
    }
}

extension RandomObjects {
    public mutating func assignments() -> AssignmentMessage {
        var message = AssignmentMessage(
            kind: flag() ? .complete : .incremental, sequence: number(), isLast: flag(),
            updates: list { $0.assignmentItem() }, removals: list { $0.assignmentItem().key }, managers: texts(),
            managerNodes: list { $0.id() }, removedNodes: list { $0.id() }, heartbeatPeriod: duration(),
            role: maybe { $0.wantedRole() }, trustDigest: bytes(count: flag() ? 32 : 0),
            wantsAnswer: flag())
        message.protections = maybe { Protections(isolatesIngress: $0.flag(), usesAppArmor: $0.flag()) }
        message.routes = maybe { $0.nodeRoutes() }
        return message
    }

    private mutating func wantedRole() -> WantedRole {
        flag() ? .worker : .manager(raftID: maybe { $0.flag() ? 0 : $0.number() })
    }

    public mutating func assignmentItem() -> AssignmentItem {
        switch Int.random(in: 0..<10, using: &random) {
        case 0: .task(task())
        case 1: .secret(secret())
        case 2: .config(config())
        case 3: .network(network())
        case 4:
            .endpoint(
                Shared(
                    NetworkEndpoint(
                        network: id(), task: id(), node: id(), address: address(), serviceName: text(),
                        taskName: text(),
                        aliases: texts(), isServing: flag(), ports: list { $0.port() },
                        virtualIPs: list { $0.address() },
                        ownNames: texts(), stack: text(), keepsClientAddress: flag(), isLost: flag(),
                        httpPorts: Dictionary(list { ($0.number(), $0.number()) }) { first, _ in first },
                        isCanary: flag(),
                        lacksPort: flag())))
        case 5:
            .service(
                ServiceEndpoint(
                    network: id(), service: id(), virtualIPs: list { $0.address() }, name: text(),
                    aliases: texts(), stack: text()))
        case 6: .volume(.transfer(TransferOrder(transfer: volumeTransfer(), peerName: text(), peerAddress: text())))
        case 7:
            .volume(
                .backup(BackupOrder(volume: text(), service: id(), labels: pairs(), repository: backupRepository())))
        case 8: .http(httpOrder())
        default: .peer(OverlayPeer(node: id(), key: bytes(count: 32), endpoint: text()))
        }
    }
}
