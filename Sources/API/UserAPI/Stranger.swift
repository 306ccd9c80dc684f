import Access
import AccessSchema
import ClusterModel
import ClusterState
import Crypto
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
package import HummingbirdCore
import NIOCore
import Primitives

/// Answers clients that are not users. It has no way to the API's routes.
package struct Stranger: Sendable {
    package let api: UserAPI
    package let origin: String
    /// Why the client's certificate is not admitted.
    package var refusal: (any Error)?

    package init(api: UserAPI, origin: String) {
        self.api = api
        self.origin = origin
    }

    package func respond(to request: Request) async -> Response {
        var response: Response
        do {
            response = try Reply.json(try await answer(request))
        } catch { response = BriefAnswer(failure: error).response }
        // The connection has a deadline, so it must not be kept for later requests.
        response.headers[.connection] = "close"
        return response
    }

    private func answer(_ request: Request) async throws -> AccessJSON.Enrolment {
        if let refusal { throw refusal }
        switch (request.method, try RequestTarget(request.head.path ?? "/").path) {
        case (.get, ["enrolment"]):
            guard let authority = api.appliedTables()?.cluster?.userAuthority else { throw DockerTexts.notInSwarm }
            return AccessJSON.Enrolment(Certificate: authority.certificate)
        case (.post, ["enrolment"]):
            guard let body = try? await request.body.collect(upTo: UserLimits.loginRequestBytes) else {
                throw Failure(
                    .invalidArgument, "the request is incomplete, or larger than \(UserLimits.loginRequestBytes) bytes")
            }
            return try await enrol(
                try DockerJSON.decode(AccessJSON.EnrolmentRequest.self, from: body.readableBytesView))
        default:
            throw Failure(
                .unauthenticated,
                "this address needs a user's certificate: \(Remedy.addContext) gets one")
        }
    }

    private func enrol(_ request: AccessJSON.EnrolmentRequest) async throws -> AccessJSON.Enrolment {
        guard let key = try? P256.Signing.PublicKey(pemRepresentation: request.PublicKey) else {
            throw Failure(.invalidArgument, "PublicKey: not a P-256 key in PEM")
        }
        let (digest, now) = (UserSecret.digest(of: request.Secret.utf8), api.cluster.now())
        func invited(in tables: ClusterTables) throws -> (User, UserAuthority) {
            guard let user = tables.users(where: { $0.invitation?.digest == digest }).first,
                let end = user.invitation?.expiresAt, now < end, let authority = tables.cluster?.userAuthority
            else {
                throw Failure(
                    .unauthenticated,
                    "the invitation was used or replaced, or has expired: an administrator prints a new one with "
                        + "\(Remedy.inviteUser("NAME"))")
            }
            return (user, authority)
        }
        // This manager's own state comes first, so that a wrong secret costs the leader nothing.
        let (user, authority) = try invited(in: api.appliedTables() ?? ClusterTables())
        let caller = try Grant(user, key: [], at: now).caller(from: origin)
        let certificate = try authority.certify(key, of: user.name)
        try await api.keepingRecord(of: caller).write { tables in
            var (user, _) = try invited(in: tables)
            user.invitation = nil
            try user.add(
                UserKey(digest: UserSecret.digest(of: key.derRepresentation), comment: request.Comment, addedAt: now),
                in: tables)
            return [.update(.user(user), bySpec: true)]
        }
        return AccessJSON.Enrolment(Certificate: certificate, User: user.name)
    }
}
