import ClusterModel
import GRPCCore
import LinuxSystem
import Primitives
import X509

/// Authorizes every call before it starts, and checks while it runs that the caller's certificate is still accepted.
struct Authorization: ServerInterceptor {
    let clock: @Sendable () -> Timestamp
    /// Looks up a verified member in the state. A node without the state goes by the role in the certificate.
    let standing: @Sendable (PeerIdentity) -> Standing
    /// Interval at which the caller of a long-running call is authorized again.
    let period: Duration
    private let checks: RepeatedChecks

    init(
        clock: @escaping @Sendable () -> Timestamp, standing: @escaping @Sendable (PeerIdentity) -> Standing,
        period: Duration
    ) {
        self.clock = clock
        self.standing = standing
        self.period = period
        checks = RepeatedChecks(period: period)
    }

    func intercept<Input: Sendable, Output: Sendable>(
        request: StreamingServerRequest<Input>, context: ServerContext,
        next:
            @concurrent @Sendable (StreamingServerRequest<Input>, ServerContext) async throws ->
            StreamingServerResponse<Output>
    ) async throws -> StreamingServerResponse<Output> {
        let method = context.descriptor.fullyQualifiedMethod
        // Parsed once per call, because it is checked again for every message.
        let member = context.peerCertificate.flatMap(CallingMember.init)
        let caller = try admit(member, method: method)
        guard let member, ![.lapsed, .early].contains(caller) else { return try await next(request, context) }
        var request = request
        // Accept incoming messages only while the certificate is valid. A session sends messages continuously.
        request.messages = RPCAsyncSequence(
            wrapping: request.messages.map { [clock] message in
                if let lapse = member.lapse(at: clock()) { throw lapse }
                return message
            })
        var response = try await next(request, context)
        if case .success(var contents) = response.accepted {
            // The response stream is produced after the handler has returned and may never end, so keep authorizing the
            // caller while it runs.
            let produce = contents.producer
            contents.producer = { writer in try await whileAdmitted(member, method) { try await produce(writer) } }
            response.accepted = .success(contents)
        }
        return response
    }

    /// Authorizes the caller of a link or tunnel, which bypasses gRPC, and returns its identity.
    func require(_ member: CallingMember?, method: String) throws -> PeerIdentity {
        let caller = try admit(member, method: method)
        guard let member else { throw Authorization.refusal(of: caller, method) }
        return member.node
    }

    private func admit(_ member: CallingMember?, method: String) throws -> AuthorizationTable.Caller {
        let caller = try caller(member)
        guard AuthorizationTable.allows(caller, method: method) else {
            if let lapse = member?.lapse(at: clock()) { throw lapse }
            throw Authorization.refusal(of: caller, method)
        }
        return caller
    }

    private static func refusal(of caller: AuthorizationTable.Caller, _ method: String) -> RPCError {
        let who = caller == .demoted ? "node that is no manager any more" : "\(caller)"
        return RPCError(code: .permissionDenied, message: "a \(who) may not call \(method)")
    }

    private func caller(_ member: CallingMember?) throws -> AuthorizationTable.Caller {
        guard let member else { return .stranger }
        switch standing(member.node) {
        case .member(let role, let key): return try caller(member, role == .manager ? .manager : .worker, key)
        case .demoted(let key): return try caller(member, .demoted, key)
        case .revoked:
            // Not `permissionDenied`: the node has to learn that the rejection is permanent.
            throw RPCError(
                code: .unauthenticated,
                message:
                    "node \(member.node.node) was removed from the cluster: \(Remedy.forceLeave) on it, then join "
                    + "again")
        }
    }

    private func caller(
        _ member: CallingMember, _ caller: AuthorizationTable.Caller, _ key: [UInt8]
    ) throws -> AuthorizationTable.Caller {
        guard member.hasKey(key) else {
            throw RPCError(
                code: .unauthenticated,
                message:
                    "the certificate is for another key than that of node \(member.node.node): it was issued "
                    + "by another holder of one of the cluster's root keys")
        }
        return switch member.validity.problem(at: clock()) {
        case .expired: .lapsed
        case .notYetValid: .early
        case nil: caller
        }
    }

    /// Runs `body`, and aborts it when the caller's certificate expires or the caller loses access by removal or
    /// demotion.
    private func whileAdmitted<Value: Sendable>(
        _ member: CallingMember, _ method: String, _ body: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        try await withWatchdog(body) {
            if let lapse = member.lapse(at: clock()) { throw lapse }
            // The first check waits, so that a node that has just been removed still receives its response.
            try await checks.run {
                _ = try admit(member, method: method)
                if let lapse = member.lapse(at: clock()) { throw lapse }
            }
            throw CancellationError()
        }
    }
}
