import ClusterModel
import DockerSchema
import Primitives

/// Something in the cluster that needs a person. It is derived from the state.
package struct Problem: Hashable, Sendable {
    enum Kind: Hashable, Sendable {
        case noLeader, managerUnavailable, majorityAtRisk, rootExpiring
        case nodeDown, nodeCopied, promotionWaiting, upgradeUnfinished, nodeCertificateExpiring
        case replicasMissing, crashLoop, outOfMemory, updateFailed, jobFailed, jobWaiting, drainDelayed
        case deploymentFailed, sourceUnreachable
        case hostUnserved, routeFailing, portTaken
        case subnetOverlap, tunMissing
        case deviceFileBroken
        case receiverFailing
        case wrongCodes
        case certificateExpiring, certificateFailing
        case volume(VolumeProblem.Kind)
        case dataLost, mountMissing, secondServer
        case unsavedData
        case condition(NodeCondition.Kind)

        /// The names are part of the API and of the metrics.
        var name: String {
            switch self {
            case .noLeader: "no-leader"
            case .managerUnavailable: "manager-unavailable"
            case .majorityAtRisk: "majority-at-risk"
            case .rootExpiring: "root-expiring"
            case .nodeDown: "node-down"
            case .nodeCopied: "node-copied"
            case .promotionWaiting: "promotion-waiting"
            case .upgradeUnfinished: "upgrade-unfinished"
            case .nodeCertificateExpiring: "node-certificate-expiring"
            case .replicasMissing: "replicas-missing"
            case .crashLoop: "crash-loop"
            case .outOfMemory: "out-of-memory"
            case .updateFailed: "update-failed"
            case .jobFailed: "job-failed"
            case .jobWaiting: "job-waiting"
            case .drainDelayed: "drain-delayed"
            case .deploymentFailed: "deployment-failed"
            case .sourceUnreachable: "source-unreachable"
            case .hostUnserved: "host-unserved"
            case .routeFailing: "route-failing"
            case .portTaken: "port-taken"
            case .subnetOverlap: "subnet-overlap"
            case .receiverFailing: "receiver-failing"
            case .wrongCodes: "wrong-codes"
            case .certificateExpiring: "certificate-expiring"
            case .certificateFailing: "certificate-failing"
            case .volume(let kind): kind.rawValue
            case .dataLost: "data-lost"
            case .unsavedData: "unsaved-data"
            case .tunMissing: "tun-missing"
            case .deviceFileBroken: "device-file-broken"
            case .mountMissing: "mount-missing"
            case .secondServer: "second-server"
            case .condition(let kind): "node-\(kind)"
            }
        }
    }

    enum Subject: Hashable, Sendable {
        case cluster
        case node(NodeID)
        case stack(String)
        case service(ServiceID)
        case volume(NodeID, String)
        case network(NetworkID)
        case localNetwork(NodeID, String)
        /// Several stacks may route paths of one host.
        case host(String, stack: String?)
        case receiver(String)
        case user(String)

        /// The kind of object and its id, as the API names them.
        var key: (object: String, id: String) {
            switch self {
            case .cluster: ("cluster", "")
            case .node(let id): ("node", id.description)
            case .stack(let name): ("stack", name)
            case .receiver(let name): ("receiver", name)
            case .user(let name): ("user", name)
            case .service(let id): ("service", id.description)
            case .volume(let node, let name): ("volume", "\(node)/\(name)")
            case .network(let id): ("network", id.description)
            case .localNetwork(let node, let name): ("network", "\(node)/\(name)")
            case .host(let name, let stack): ("host", stack.map { "\($0)/\(name)" } ?? name)
            }
        }
    }

    /// An identity has no task, time, count or text, so it outlasts restarts and changes of the leader.
    struct Identity: Hashable, Sendable {
        var kind: Kind
        var subject: Subject

        static func loss(of node: NodeID) -> Identity { Identity(kind: .nodeDown, subject: .node(node)) }
    }

    package enum Severity: String, CaseIterable, Sendable {
        /// Something does not work now.
        case failure
        /// It works, but has failed lately or is going to.
        case warning
    }

    /// A line that may quote a command, its output or a setting.
    struct Detail: Hashable, Sendable {
        var text: String
        /// The line as viewers get it.
        var outline: String

        static func open(_ text: String) -> Detail { Detail(text: text, outline: text) }
    }

    let id: Identity
    package var severity: Severity
    var name: String
    /// Viewers get the summary and the remedies as they are, so these never quote an error.
    var summary: String
    /// Nil if the state has no record of the beginning.
    var since: Timestamp?
    var details: [Detail] = []
    var remedies: [Docker.Remedy] = []
    /// The stack whose users see the problem.
    var stack: String?
    var services: [String] = []
    var task: TaskID?
    /// The problem that explains this one, and has no cause itself.
    var cause: Identity?
    /// Whether this is a recent, orderly shutdown, an upgrade, or the rollback of an update of images, for which no
    /// service is down. Receivers are not told.
    var isPlanned = false
    package var consequences: [Problem] = []

    init(_ kind: Kind, _ severity: Severity, of subject: Subject, name: String, _ summary: String, since: Timestamp?) {
        id = Identity(kind: kind, subject: subject)
        self.severity = severity
        self.name = name
        self.summary = summary
        self.since = since == Timestamp.zero ? nil : since
    }
}
