import Access
import AccessSchema
import ClusterModel
import ClusterState
import EngineCore
import OpenID
import Primitives

/// What administrators may change about the users of the provider. Pure.
extension User {
    /// Refuses what would let such a user in without the provider, and makes or withdraws their invitation.
    ///
    /// - Parameter secret: for a new invitation.
    /// - Returns: the invitation's link.
    mutating func applyToProviderAccount(
        _ change: AccessJSON.UserChange, secret: String, in tables: ClusterTables, at now: Timestamp
    ) throws -> String? {
        if change.ProviderLinkForSeconds != nil, tables.users[id] == nil {
            provider = ProviderAccount()
            provider?.isInvited = true
        }
        guard let account: ProviderAccount = provider else {
            if change.ProviderLinkForSeconds == nil { return nil }
            throw Failure(
                .failedPrecondition,
                "\(name) is a local user, and cannot also log in through the provider: add another user with --oidc")
        }
        guard change.AddSSHKeys ?? [] == [], change.InviteForSeconds ?? 0 == 0, change.LinkForSeconds == nil else {
            throw Failure(
                .failedPrecondition,
                "\(name) logs in through the provider, and can have no password and no keys: add another user for those"
            )
        }
        let patterns: [[String]?] = [change.AddDeploy, change.RemoveDeploy, change.AddView, change.RemoveView]
        let changesRights: Bool = change.Admin != nil || patterns.contains { $0 ?? [] != [] }
        guard account.isInvited || !changesRights && change.ProviderLinkForSeconds == nil else {
            throw Failure(
                .failedPrecondition,
                "\(name) has the rights of their groups at the provider: change the groups there, or their rights here "
                    + "with --group")
        }
        if change.InviteForSeconds == 0 { provider?.invitation = nil }
        guard let seconds: Int64 = change.ProviderLinkForSeconds else { return nil }
        guard seconds > 0, .seconds(seconds) <= UserLimits.longestValidity else {
            throw Failure(.invalidArgument, "a link must be valid for 1 s to \(UserLimits.longestValidity.inWords)")
        }
        let page: String = try tables.identityProvider().redirectURLs.first ?? ""
        // As a link for a password does, a new link ends the former login.
        provider?.subject = ""
        provider?.invitation = OneTimeSecret(
            digest: UserSecret.digest(of: secret.utf8), expiresAt: now + .seconds(seconds))
        sessions = []
        return "\(page)#invited=\(secret)"
    }
}

extension ClusterTables {
    /// The changes that keep a removed user's person from coming back through a group.
    func blocking(_ user: User) throws -> [Change] {
        guard let subject: String = user.provider?.subject, !subject.isEmpty, var stored: Cluster = cluster,
            let provider: IdentityProvider = stored.identityProvider
        else { return [] }
        guard stored.blockedPeople.count < UserLimits.blockedPeople else {
            throw Failure(
                .failedPrecondition,
                "\(UserLimits.blockedPeople) removed people are blocked, which is the limit: run "
                    + "\(Remedy.unblockPerson("NAME")) for some whom the provider no longer knows")
        }
        stored.blockedPeople.append(BlockedPerson(issuer: provider.issuerKey, subject: subject, name: user.name))
        return [.update(.cluster(stored), bySpec: false)]
    }
}

extension AccessJSON.ProviderUser {
    init(_ account: ProviderAccount) {
        self.init()
        Subject = account.subject
        IsInvited = account.isInvited
        Groups = account.groups
    }
}
