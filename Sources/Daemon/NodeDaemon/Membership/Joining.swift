import ClusterMessages
import ClusterModel
import ClusterWire
import EnginePorts
import GRPCCore
import LinuxSystem
import ManagerNode
import Primitives

/// The membership, credentials and keys of a newly admitted node.
struct Admitted: Sendable {
    var membership: NodeMembership
    var credentials: Credentials
    var keys: NodeKeys
    /// The unlock key that encrypts the keys from the start. If nil, they stay unencrypted until the cluster state
    /// arrives.
    var lock: UnlockKey?
}

/// Asks the managers listed in a token to admit this machine, or to readmit a member.
struct Joining {
    private let token: JoinToken
    private let managers: [String]
    private let advertiseAddress: String
    private let hasLostLog: Bool
    private let availability: NodeAvailability
    private let labels: [String: String]
    private let machine: NodeDescription
    private let credentials: JoinerCredentials

    /// Timeout for one manager's response, in seconds.
    private static let answerSeconds = 20
    /// Managers asked in turn, redirections to the leader included.
    private static let attempts = 15

    /// - Parameter credentials: must be the same for every attempt until the machine has joined.
    init(
        _ request: JoinRequest, _ addresses: NodeAddresses, _ machine: NodeDescription,
        _ credentials: JoinerCredentials
    ) throws {
        try self.init(
            request, advertiseAddress: addresses.advertise, hasLostLog: false, machine, credentials)
    }

    /// - Parameters:
    ///   - member: the node's current credentials; the certificate may have expired.
    ///   - hasLostLog: the node should be a manager, but its log is lost.
    init(
        renewing member: Credentials, _ request: JoinRequest, advertiseAddress: String, hasLostLog: Bool,
        _ machine: NodeDescription
    ) throws {
        try self.init(
            request, advertiseAddress: advertiseAddress, hasLostLog: hasLostLog, machine, JoinerCredentials(member))
    }

    private init(
        _ request: JoinRequest, advertiseAddress: String, hasLostLog: Bool, _ machine: NodeDescription,
        _ credentials: JoinerCredentials
    ) throws {
        token = try JoinToken(parsing: request.token)
        managers = request.managers.isEmpty ? token.addresses : request.managers
        guard !managers.isEmpty else {
            throw Failure(
                .invalidArgument, "the token contains no address of a manager: give one with --manager HOST:PORT")
        }
        self.advertiseAddress = advertiseAddress
        self.hasLostLog = hasLostLog
        availability = request.availability
        labels = request.labels
        self.machine = machine
        self.credentials = credentials
    }

    /// - Throws: ``Failure``: `unauthenticated` for a token that is not valid, `unavailable` when no manager answers.
    func run() async throws -> Admission {
        var candidates = managers
        var problems: [String] = []
        var attempt = 0
        while !candidates.isEmpty, attempt < Joining.attempts {
            attempt += 1
            let address = candidates.removeFirst()
            do {
                switch try await ask(address) {
                case .admission(let admission): return admission
                case .notLeader(let leader):
                    if leader.isEmpty {
                        problems.append("\(address) knows no leader")
                        candidates.append(address)
                        try await Clock.sleep(for: .milliseconds(500))
                    } else {
                        candidates.insert(leader, at: 0)
                    }
                }
            } catch let error as RPCError {
                let failure = error.failure
                if failure.isFinal { throw failure }
                problems.append("\(address): \(failure.message)")
            } catch let failure as Failure { problems.append("\(address): \(failure.message)") }
        }
        throw Failure(
            .unavailable,
            "could not join: no manager admitted this node (\(Joining.summary(problems))); check that port 2377/tcp is "
                + "open and that the token belongs to this cluster, or use another manager with --manager HOST:PORT")
    }

    private static func summary(_ problems: [String]) -> String {
        var seen: [String] = []
        for problem in problems where !seen.contains(problem) { seen.append(problem) }
        return seen.joined(separator: "; ")
    }

    private func ask(_ address: String) async throws -> AdmissionAnswer {
        try await NodeConnections.withJoiner(
            to: address, credentials: credentials, rootDigest: token.rootDigest,
            clock: { Clock.wallTime }
        ) { client in
            var options = CallOptions.defaults
            options.timeout = .seconds(Joining.answerSeconds)
            options.waitForReady = false
            let request = AdmissionRequest(
                tokenSecret: token.secret, machine: Shared(machine), advertisedAddress: advertiseAddress,
                hasLostLog: hasLostLog, availability: availability, labels: labels)
            return try await client.ask(NodeCalls.join, request, options: options)
        }
    }

    /// The new member's credentials.
    func credentials(_ admission: Admission) throws -> Credentials {
        try Credentials(
            certificatePEM: admission.certificate, keyPEM: credentials.keyPEM(), rootsPEM: admission.rootCertificates)
    }

    /// The new member's initial membership and keys.
    ///
    /// - Throws: ``Failure`` `failedPrecondition` if the new certificate is not valid by this machine's clock.
    func membership(
        _ admission: Admission, _ credentials: Credentials, _ addresses: NodeAddresses
    ) throws -> Admitted {
        let now = Clock.wallTime
        if let problem = credentials.certificate.validityProblem(at: now) {
            throw Failure(
                .failedPrecondition,
                problem.text("the certificate that a manager has just made", "the clock here", now: now))
        }
        let membership = NodeMembership(
            listenAddress: addresses.listen, advertiseAddress: addresses.advertise, dataPathAddress: addresses.dataPath,
            dataPathPort: admission.dataPathPort, raftID: admission.raftID,
            managers: admission.managers.map(\.address),
            peers: Dictionary(admission.managers.map { ($0.raftID, $0.address) }) { $1 })
        var random = SystemRandomNumberGenerator()
        let keys = NodeKeys(privateKeyPEM: try credentials.keyPEM(), using: &random)
        return Admitted(membership: membership, credentials: credentials, keys: keys)
    }
}

extension Failure {
    /// Whether retrying with another manager would give the same error.
    fileprivate var isFinal: Bool {
        [.unauthenticated, .permissionDenied, .failedPrecondition].contains(code)
    }
}
