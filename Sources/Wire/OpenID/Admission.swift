public import ClusterModel
public import Primitives

/// Decides which user a person of the provider is, and with which rights.
public struct Admission: Sendable {
    /// The user to store.
    public private(set) var user: User
    /// The person's former user without rights, which gives way to an invitation.
    public private(set) var replaced: User?
    /// Set if a known person has lost all groups. The user is stored all the same, which ends their other sessions.
    public private(set) var refusal: Failure?

    /// - Parameters:
    ///   - users: all of the cluster's.
    ///   - id: for a new user.
    ///   - isAllowed: whether a user may have a name.
    /// - Throws: ``Failure`` if nothing is to be stored.
    public init(
        of person: ProviderPerson, by attempt: LoginAttempt, users: [User], blocked: [BlockedPerson], id: UserID,
        isAllowed: (String) -> Bool, at now: Timestamp
    ) throws {
        let provider: IdentityProvider = attempt.provider
        try attempt.checkIsUnused(by: users)
        if let block = blocked.first(where: { $0.issuer == provider.issuerKey && $0.subject == person.subject }) {
            throw Failure(
                .permissionDenied,
                "your user \(block.name) was removed: an administrator lets you in again with "
                    + "\(Remedy.unblockPerson(block.name))")
        }
        let known: User? = users.first { $0.provider?.subject == person.subject }
        if !attempt.invitation.isEmpty {
            user = try Self.holder(ofInvitation: attempt.invitation, among: users, at: now)
            if let known, known.hasRights {
                throw Failure(
                    .alreadyExists,
                    "your account at the provider is the user \(known.name) already. The invitation for \(user.name) "
                        + "is still unused")
            }
            replaced = known
            user.provider?.invitation = nil
        } else if let known {
            user = known
        } else {
            guard !person.mappedGroups(of: provider).isEmpty else { throw person.refusal(by: provider) }
            let taken: Set<String> = Set(users.map(\.name) + blocked.map(\.name))
            user = User(id: id, name: person.name { !taken.contains($0) && isAllowed($0) })
            user.provider = ProviderAccount()
        }
        user.provider?.subject = person.subject
        user.follow(person.mappedGroups(of: provider), at: provider)
        guard user.hasRights else {
            refusal = person.refusal(by: provider)
            return
        }
        try note(attempt, at: now)
    }

    private mutating func note(_ attempt: LoginAttempt, at now: Timestamp) throws {
        let used: [OneTimeSecret] = (user.provider?.usedAttempts ?? []).filter {
            now - OpenIDLimits.clockSkew < $0.expiresAt
        }
        guard used.count < OpenIDLimits.loginsPerValidity else {
            throw Failure(
                .resourceExhausted,
                "\(user.name) has just logged in \(used.count) times, which is the limit: wait some minutes")
        }
        user.provider?.usedAttempts = used + [OneTimeSecret(digest: attempt.digest, expiresAt: attempt.expiresAt)]
    }

    public static func holder(ofInvitation digest: [UInt8], among users: [User], at now: Timestamp) throws -> User {
        guard let user: User = users.first(where: { $0.provider?.invitation?.digest == digest }),
            let end: Timestamp = user.provider?.invitation?.expiresAt, now < end
        else {
            throw Failure(
                .unauthenticated,
                "the invitation was used or replaced, or has expired: an administrator prints a new one with "
                    + "\(Remedy.inviteToSignOn("NAME"))")
        }
        return user
    }
}

extension LoginAttempt {
    /// A provider must refuse a code that is used twice. This does not depend on that.
    public func checkIsUnused(by users: [User]) throws {
        let digest: [UInt8] = digest
        guard users.contains(where: { $0.provider?.usedAttempts.contains { $0.digest == digest } == true }) else {
            return
        }
        throw Failure(.unauthenticated, "the provider's answer was used already: log in again")
    }

    /// Whether the person's rights depend on their groups.
    public func needsGroups(of person: ProviderPerson, among users: [User]) -> Bool {
        invitation.isEmpty && !provider.groups.isEmpty
            && !users.contains { $0.provider?.subject == person.subject && $0.provider?.isInvited == true }
    }
}

extension User {
    fileprivate var hasRights: Bool { isAdministrator || !deploy.isEmpty || !view.isEmpty }

    /// Gives the user the rights of these groups, unless an administrator has set them. Other rights end the sessions.
    public mutating func follow(_ groups: [String], at settings: IdentityProvider) {
        guard provider?.isInvited == false else { return }
        provider?.groups = groups.filter { name in settings.groups.contains { $0.name == name } }
        let rights: IdentityProvider.Group = settings.rights(of: groups)
        if rights.isAdministrator == isAdministrator, rights.deploy == deploy, rights.view == view { return }
        isAdministrator = rights.isAdministrator
        deploy = rights.deploy
        view = rights.view
        sessions = []
    }
}
