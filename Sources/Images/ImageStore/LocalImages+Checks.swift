public import Primitives

/// The error of a check, whose caller decides when to ask again.
public struct RegistryRefusal: Error, Sendable {
    public var failure: Failure
    public var retryAfter: Duration?
    /// The HTTP status, if the registry has answered.
    public var status: UInt?
}

/// Requests that look for newer images. They have a timeout, wait only briefly for a rate limit, and throw ``RegistryRefusal``.
extension LocalImages {
    /// Asks by HEAD, which Docker Hub does not count as a pull. Mirrors come first, as in a later deployment.
    public nonisolated func checkDigest(of name: ImageReference, as login: RegistryCredentials?) async throws -> String
    {
        try await check("check", name, login) { [registry] target in
            try await registry.fromFirstSource(of: target) {
                try await registry.resolve(name, at: $0, within: ImageStoreLimits.checkTimeout).description
            }
        }
    }

    /// A list that is too long for a check fails with `resourceExhausted`.
    public nonisolated func checkTags(of name: ImageReference, as login: RegistryCredentials?) async throws -> [String]
    {
        try await check("list the tags of", name, login) { [registry] target in
            try await RegistryClient.answer(of: target, within: ImageStoreLimits.tagCheckTimeout) {
                try await registry.tags(of: target, within: ImageStoreLimits.checkTimeout)
            }
        }
    }

    public nonisolated func checkPlatforms(of name: ImageReference, as login: RegistryCredentials?) async throws
        -> [ImagePlatform]
    {
        try await read(name, login) { [registry] in try await registry.platforms(of: name, at: $0) }
    }

    public nonisolated func checkBuildTime(
        of name: ImageReference, as login: RegistryCredentials?, mayPull: @escaping @Sendable () -> Bool
    ) async throws -> Timestamp? {
        try await read(name, login) { [registry] in try await registry.buildTime(of: name, at: $0, mayPull: mayPull) }
    }

    private nonisolated func read<Value: Sendable>(
        _ name: ImageReference, _ login: RegistryCredentials?,
        _ request: @escaping @Sendable (RegistryClient.Target) async throws -> Value
    ) async throws -> Value {
        try await check("read the manifest of", name, login) { [registry] target in
            try await registry.fromFirstSource(of: target) { source in
                try await RegistryClient.answer(of: source, within: ImageStoreLimits.checkTimeout) {
                    try await request(source)
                }
            }
        }
    }

    private nonisolated func check<Value>(
        _ verb: String, _ name: ImageReference, _ login: RegistryCredentials?,
        _ request: (RegistryClient.Target) async throws -> Value
    ) async throws -> Value {
        var target = RegistryClient.Target(name, login)
        target.longestPause = ImageStoreLimits.longestCheckPause
        do { return try await request(target) } catch {
            guard let failure = Self.failure(verb, name, error) as? Failure else { throw error }
            let answer = error as? RegistryError
            throw RegistryRefusal(failure: failure, retryAfter: answer?.retryAfter, status: answer?.status)
        }
    }
}
