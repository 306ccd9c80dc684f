public import Primitives

/// The accounts with which a service asks for an image, in order: its own, then the logins for that registry. The next
/// one is tried only when the registry refuses access.
public struct RegistryAttempts: Sendable {
    private var accounts: [RegistryAuth]
    private var index = 0
    private let own: RegistryAuth?
    private let registry: String
    private let service: String

    /// - Parameter service: the service's name, for messages.
    public init(for image: String, of container: ContainerSpec, service: String, logins: [RegistryLogin]) {
        self.service = service
        registry = RegistryLogin.registry(ofImage: image)
        own = container.ownAccount(for: image)
        accounts = own.map { [$0] } ?? []
        for login in logins where login.registry == registry {
            if !accounts.contains(login.auth) { accounts.append(login.auth) }
        }
    }

    /// The account to try now; nil for anonymous access.
    public var account: RegistryAuth? { accounts.isEmpty ? nil : accounts[index] }

    /// A warning if the service's own account was refused, and another has taken its place.
    public var warning: String? {
        guard index > 0, let own else { return nil }
        return "registry \(registry) refused the account of service \(service) (\(own.username)), so another stored "
            + "account (\(accounts[index].username)) is used: \(advice)"
    }

    /// Moves on to the next account.
    ///
    /// - Throws: the failure, if no other account can help. A refusal then says whose account was used.
    public mutating func retry(after failure: Failure) throws(Failure) {
        guard [.unauthenticated, .permissionDenied].contains(failure.code), let account else { throw failure }
        guard index + 1 == accounts.count else {
            index += 1
            return
        }
        let login = "\(Remedy.login(registry))"
        guard let own else {
            throw Failure(
                failure.code,
                "\(failure.message); the stored account (\(account.username)) was used: renew it with \(login)")
        }
        let others = index > 0 ? " and the other stored ones were" : " was"
        throw Failure(
            failure.code,
            "\(failure.message); the service's own account (\(own.username))\(others) used: \(advice), or give the "
                + "cluster a valid one with \(login)")
    }

    private var advice: String { "renew it with \(Remedy.renewRegistryAccount(service))" }
}
