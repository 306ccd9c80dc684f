public import Primitives

/// Any object of the store. Boxed, because objects are passed around a lot and a copy then costs a single retain. A
/// task is a box already.
public enum ClusterObject: Hashable, Sendable {
    indirect case cluster(Cluster)
    indirect case node(Node)
    indirect case service(Service)
    case task(ClusterTask)
    indirect case network(Network)
    indirect case secret(Secret)
    indirect case config(Config)
    indirect case revision(Revision)
    indirect case certificate(HostCertificate)
    indirect case user(User)
    indirect case stack(StackRecord)
    indirect case audit(AuditRecord)
    indirect case volume(StoredVolume)
    indirect case deployment(StoredDeployment)
    indirect case history(HistoryEntry)

    public var key: ObjectKey {
        switch self {
        case .cluster(let object): .cluster(object.id)
        case .node(let object): .node(object.id)
        case .service(let object): .service(object.id)
        case .task(let object): .task(object.id)
        case .network(let object): .network(object.id)
        case .secret(let object): .secret(object.id)
        case .config(let object): .config(object.id)
        case .revision(let object): .revision(object.id)
        case .certificate(let object): .certificate(object.id)
        case .user(let object): .user(object.id)
        case .stack(let object): .stack(object.id)
        case .audit(let object): .audit(object.id)
        case .volume(let object): .volume(object.id)
        case .deployment(let object): .deployment(object.id)
        case .history(let object): .history(object.id)
        }
    }

    public var meta: Meta {
        get {
            switch self {
            case .cluster(let object): object.meta
            case .node(let object): object.meta
            case .service(let object): object.meta
            case .task(let object): object.meta
            case .network(let object): object.meta
            case .secret(let object): object.meta
            case .config(let object): object.meta
            case .revision(let object): object.meta
            case .certificate(let object): object.meta
            case .user(let object): object.meta
            case .stack(let object): object.meta
            case .audit(let object): object.meta
            case .volume(let object): object.meta
            case .deployment(let object): object.meta
            case .history(let object): object.meta
            }
        }
        set {
            switch self {
            case .cluster(var object):
                object.meta = newValue
                self = .cluster(object)
            case .node(var object):
                object.meta = newValue
                self = .node(object)
            case .service(var object):
                object.meta = newValue
                self = .service(object)
            case .task(var object):
                object.meta = newValue
                self = .task(object)
            case .network(var object):
                object.meta = newValue
                self = .network(object)
            case .secret(var object):
                object.meta = newValue
                self = .secret(object)
            case .config(var object):
                object.meta = newValue
                self = .config(object)
            case .revision(var object):
                object.meta = newValue
                self = .revision(object)
            case .certificate(var object):
                object.meta = newValue
                self = .certificate(object)
            case .user(var object):
                object.meta = newValue
                self = .user(object)
            case .stack(var object):
                object.meta = newValue
                self = .stack(object)
            case .audit(var object):
                object.meta = newValue
                self = .audit(object)
            case .volume(var object):
                object.meta = newValue
                self = .volume(object)
            case .deployment(var object):
                object.meta = newValue
                self = .deployment(object)
            case .history(var object):
                object.meta = newValue
                self = .history(object)
            }
        }
    }
}

extension ClusterObject: ChoiceMessage {
    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .cluster(let object): coder.write(1, object)
        case .node(let object): coder.write(2, object)
        case .service(let object): coder.write(3, object)
        case .task(let object): coder.write(4, object)
        case .network(let object): coder.write(5, object)
        case .secret(let object): coder.write(6, object)
        case .config(let object): coder.write(7, object)
        case .revision(let object): coder.write(80, object)
        case .certificate(let object): coder.write(81, object)
        case .user(let object): coder.write(82, object)
        case .stack(let object): coder.write(83, object)
        case .audit(let object): coder.write(84, object)
        case .volume(let object): coder.write(85, object)
        case .deployment(let object): coder.write(86, object)
        case .history(let object): coder.write(87, object)
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Self? {
        switch number {
        case 1: .cluster(try coder.next("cluster"))
        case 2: .node(try coder.next("node"))
        case 3: .service(try coder.next("service"))
        case 4: .task(try coder.next("task"))
        case 5: .network(try coder.next("network"))
        case 6: .secret(try coder.next("secret"))
        case 7: .config(try coder.next("config"))
        case 80: .revision(try coder.next("revision"))
        case 81: .certificate(try coder.next("certificate"))
        case 82: .user(try coder.next("user"))
        case 83: .stack(try coder.next("stack"))
        case 84: .audit(try coder.next("audit"))
        case 85: .volume(try coder.next("volume"))
        case 86: .deployment(try coder.next("deployment"))
        case 87: .history(try coder.next("history"))
        default: nil
        }
    }
}

/// Identifies an object of the store.
public enum ObjectKey: Hashable, Sendable {
    case cluster(ClusterID)
    case node(NodeID)
    case service(ServiceID)
    case task(TaskID)
    case network(NetworkID)
    case secret(SecretID)
    case config(ConfigID)
    case revision(RevisionID)
    case certificate(CertificateID)
    case user(UserID)
    case stack(StackID)
    case audit(AuditID)
    case volume(VolumeID)
    case deployment(DeploymentID)
    case history(HistoryID)
}

extension ObjectKey: ChoiceMessage {
    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .cluster(let id): coder.write(1, id)
        case .node(let id): coder.write(2, id)
        case .service(let id): coder.write(3, id)
        case .task(let id): coder.write(4, id)
        case .network(let id): coder.write(5, id)
        case .secret(let id): coder.write(6, id)
        case .config(let id): coder.write(7, id)
        case .revision(let id): coder.write(80, id)
        case .certificate(let id): coder.write(81, id)
        case .user(let id): coder.write(82, id)
        case .stack(let id): coder.write(83, id)
        case .audit(let id): coder.write(84, id)
        case .volume(let id): coder.write(85, id)
        case .deployment(let id): coder.write(86, id)
        case .history(let id): coder.write(87, id)
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Self? {
        switch number {
        case 1: .cluster(try coder.next("cluster"))
        case 2: .node(try coder.next("node"))
        case 3: .service(try coder.next("service"))
        case 4: .task(try coder.next("task"))
        case 5: .network(try coder.next("network"))
        case 6: .secret(try coder.next("secret"))
        case 7: .config(try coder.next("config"))
        case 80: .revision(try coder.next("revision"))
        case 81: .certificate(try coder.next("certificate"))
        case 82: .user(try coder.next("user"))
        case 83: .stack(try coder.next("stack"))
        case 84: .audit(try coder.next("audit"))
        case 85: .volume(try coder.next("volume"))
        case 86: .deployment(try coder.next("deployment"))
        case 87: .history(try coder.next("history"))
        default: nil
        }
    }
}
