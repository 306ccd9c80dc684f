import ClusterModel
import LinuxSystem
public import OpenID
import Primitives
import Synchronization

/// Sends a manager's requests to the OpenID Connect provider.
public protocol ProviderPort: Sendable {
    /// - Parameter authority: certificates in PEM; empty to trust the machine's authorities.
    /// - Throws: ``Failure`` that says why there is no answer.
    func send(_ request: ProviderRequest, trusting authority: String) async throws -> ProviderAnswer
}

/// A manager's calls of the provider, and the limits on those that strangers can cause.
final class ProviderCalls: Sendable {
    private struct Known {
        var provider: IdentityProvider
        var discovery: Discovery
        var end: Instant
    }

    private let port: (any ProviderPort)?
    private let known: Mutex<Known?> = Mutex(nil)
    private let limits: Mutex<GuessLimits> = Mutex(GuessLimits())
    private let running: Mutex<Int> = Mutex(0)

    init(_ port: (any ProviderPort)?) { self.port = port }

    func send(_ request: ProviderRequest, to provider: IdentityProvider) async throws -> ProviderAnswer {
        guard let port else { throw Failure(.unimplemented, "this daemon cannot call an OpenID Connect provider") }
        return try await port.send(request, trusting: provider.authority)
    }

    func discover(_ provider: IdentityProvider) async throws -> Discovery {
        let discovery: Discovery = try Discovery(
            try await send(Discovery.request(for: provider), to: provider), of: provider)
        let end: Instant = Clock.now + UserLimits.discoveryValidity
        known.withLock { $0 = Known(provider: provider, discovery: discovery, end: end) }
        return discovery
    }

    func recentDiscovery(of provider: IdentityProvider) async throws -> Discovery {
        if let known: Known = known.withLock({ $0 }), known.provider == provider, Clock.now < known.end {
            return known.discovery
        }
        return try await discover(provider)
    }

    /// The keys are fetched for each login, so a rotation needs no care, and a withdrawn key ends at once.
    func keys(at discovery: Discovery, of provider: IdentityProvider) async throws -> SigningKeys {
        try SigningKeys(try await send(discovery.keysRequest, to: provider))
    }

    /// Runs a stranger's step. A code that the provider refuses counts against the address like a wrong password.
    func attempt<Value>(from address: String, _ work: () async throws -> Value) async throws -> Value {
        let count: Int = running.withLock { count in
            count += 1
            return count
        }
        defer { running.withLock { $0 -= 1 } }
        guard count <= UserLimits.providerSteps else { throw PasswordRefusal.wait(seconds: 5) }
        let accounts: [GuessLimits.Account] = [GuessLimits.Account(address: address)]
        try limits.withLock { try $0.begin(accounts, at: Clock.now) }
        var isGuess: Bool = false
        defer { if !isGuess { limits.withLock { $0.takeBack(accounts, at: Clock.now) } } }
        do { return try await work() } catch let refusal as ProviderTokens.Refusal {
            isGuess = !refusal.isOfClient
            throw Failure(.unauthenticated, refusal.description)
        }
    }
}
