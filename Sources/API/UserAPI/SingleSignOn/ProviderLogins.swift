package import Access
package import AccessSchema
import ClusterModel
import ClusterState
import EngineCore
import EnginePorts
import OpenID
import Primitives

/// Logins through the OpenID Connect provider. Strangers ask for them, so the steps before the provider has vouched
/// for a person read this manager's own state, and cost the leader nothing.
extension UserAPI {
    /// Answers a step that opens no session.
    package func offer(for step: AccessJSON.ProviderStep, at address: String) async throws -> AccessJSON.ProviderOffer {
        var offer: AccessJSON.ProviderOffer = AccessJSON.ProviderOffer()
        let tables: ClusterTables = appliedTables() ?? ClusterTables()
        if step.Step == .offer, step.Invitation == nil, tables.cluster?.identityProvider == nil { return offer }
        let provider: IdentityProvider = try tables.identityProvider()
        offer.Name = provider.shownName
        let invitation: [UInt8]? = step.Invitation.map { UserSecret.digest(of: $0.utf8) }
        if let invitation {
            offer.User = try Admission.holder(ofInvitation: invitation, among: tables.providerUsers, at: cluster.now())
                .name
        }
        guard step.Step == .begin else { return offer }
        let attempt: LoginAttempt = try LoginAttempt(
            of: provider, from: step.Dashboard ?? "", invitation: invitation ?? [], random: UserSecret.key(bytes: 32),
            at: cluster.now())
        let discovery: Discovery = try await providerCalls.attempt(from: address) {
            try await providerCalls.recentDiscovery(of: provider)
        }
        offer.URL = attempt.url(at: discovery)
        offer.Attempt = attempt.text
        return offer
    }

    /// Exchanges the code, and opens a session for the person.
    package func logIn(
        by step: AccessJSON.ProviderStep, _ request: AccessJSON.LoginRequest, at address: String, from origin: String
    ) async throws -> Grant {
        let wish: SessionWish = try SessionWish(request, at: address)
        let known: ClusterTables = appliedTables() ?? ClusterTables()
        let provider: IdentityProvider = try known.identityProvider()
        let attempt: LoginAttempt = try LoginAttempt(
            step.Attempt ?? "", of: provider, from: step.Dashboard ?? "", at: cluster.now())
        try attempt.checkIsUnused(by: known.providerUsers)
        let person: ProviderPerson = try await providerCalls.attempt(from: address) {
            try await identify(step.Answer ?? [:], attempt, at: provider, among: known.providerUsers)
        }
        let id: UserID = UserID(value: cluster.freshID())
        func admit(in tables: ClusterTables) throws -> Admission {
            guard try tables.identityProvider() == provider else {
                throw Failure(.failedPrecondition, "the settings of single sign-on have just changed: log in again")
            }
            return try Admission(
                of: person, by: attempt, users: tables.users { _ in true },
                blocked: tables.cluster?.blockedPeople ?? [], id: id,
                isAllowed: { (try? User.checkName($0)) != nil }, at: cluster.now())
        }
        // The audit log needs the user's name before the write.
        let planned: User = try admit(in: try await managerTables()).user
        let author: Caller = try Grant(planned, key: [], at: cluster.now()).caller(from: origin)
        var outcome: Result<Grant, Failure> = .failure(Self.renamed)
        try await keepingRecord(of: author).write { tables in
            let admission: Admission = try admit(in: tables)
            var user: User = admission.user
            guard user.name == planned.name else { throw Self.renamed }
            if let refusal: Failure = admission.refusal {
                outcome = .failure(refusal)
            } else {
                outcome = .success(try user.openSession(wish, in: tables, at: cluster.now()))
            }
            return try tables.changes(storing: user, replacing: admission.replaced)
        }
        revokeConnections()
        return try outcome.get()
    }

    private static let renamed: Failure = Failure(.failedPrecondition, "the users have just changed: log in again")

    private func identify(
        _ answer: [String: String], _ attempt: LoginAttempt, at provider: IdentityProvider, among users: [User]
    ) async throws -> ProviderPerson {
        let discovery: Discovery = try await providerCalls.recentDiscovery(of: provider)
        let code: String = try attempt.code(in: answer, from: discovery)
        let tokens: ProviderTokens = try ProviderTokens(
            try await providerCalls.send(ProviderTokens.request(for: code, of: attempt, at: discovery), to: provider))
        let keys: SigningKeys = try await providerCalls.keys(at: discovery, of: provider)
        var person: ProviderPerson = try ProviderPerson(
            tokens, of: attempt, at: discovery, keys: keys, now: cluster.now())
        if person.groups == nil, attempt.needsGroups(of: person, among: users),
            let request: ProviderRequest = tokens.userInfoRequest(at: discovery)
        {
            try person.add(userInfo: try await providerCalls.send(request, to: provider))
        }
        return person
    }

    /// A person of the provider has no password to enter once more, so a recent login counts in its place.
    func confirm(_ change: AccessJSON.LoginChange, ofProviderUser user: User) throws {
        guard change == AccessJSON.LoginChange(Password: change.Password) else {
            throw Failure(
                .permissionDenied, "you log in through the provider: change your password and second factor there")
        }
        let session: LoginSession? = user.sessions.first { $0.id == grant?.session?.id }
        guard let session, cluster.now() < session.beganAt + UserLimits.recentLogin else {
            throw Failure(
                .permissionDenied,
                "this needs a login within the last \(UserLimits.recentLogin.components.seconds / 60) minutes: log "
                    + "out, and log in again")
        }
    }
}

extension ClusterTables {
    var providerUsers: [User] { users { $0.provider != nil } }

    func identityProvider() throws -> IdentityProvider {
        guard let provider: IdentityProvider = cluster?.identityProvider else {
            throw Failure(
                .failedPrecondition, "single sign-on is not set up: an administrator runs \(Remedy.setUpSignOn)")
        }
        return provider
    }

    fileprivate func changes(storing user: User, replacing former: User?) throws -> [Change] {
        guard let stored: User = users[user.id] else {
            guard users.count < UserLimits.users else {
                throw Failure(.failedPrecondition, "the cluster has \(UserLimits.users) users, which is the limit")
            }
            return [.create(.user(user))]
        }
        var changes: [Change] = stored == user ? [] : [.update(.user(user), bySpec: stored.rights != user.rights)]
        if let former { changes.append(.delete(.user(former.id), version: former.meta.version)) }
        return changes
    }
}
