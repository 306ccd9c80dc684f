import LinuxSystem
public import Primitives

/// The pauses of a task whose registry limits requests.
struct RateLimitPauses {
    private var backoff = ImageStoreLimits.rateLimitBackoff

    /// Nil if the pause would end after the task's patience.
    mutating func next(asked: Duration?, waited: Duration) -> Duration? {
        let pause = max(asked ?? .zero, backoff.next())
        return waited + pause <= ImageStoreLimits.rateLimitPatience ? pause : nil
    }
}

/// The pulls of tasks, which nobody is there to repeat.
extension LocalImages {
    /// Like ``pull(_:platform:credentials:progress:)``, but outlasts a rate limit: it asks the registry and the other
    /// nodes again after each pause.
    ///
    /// - Parameter onPause: gets true when a pause begins, and false when it ends.
    public func pullForTask(
        _ reference: ImageReference, credentials: RegistryCredentials?, onPause: @Sendable (Bool) -> Void
    ) async throws -> ImageSummary {
        let begun = ContinuousClock.now
        var pauses = RateLimitPauses()
        while true {
            do {
                return try await join(PullKey(reference: reference, credentials: credentials, kind: .forTask))
            } catch {
                guard let limit = error as? RegistryError, limit.isRateLimit,
                    let pause = pauses.next(asked: limit.retryAfter, waited: ContinuousClock.now - begun)
                else { throw Self.failure("pull", reference, error) }
                onPause(true)
                try await Clock.sleep(for: pause)
                onPause(false)
            }
        }
    }

    /// Copies an image that the registry refuses from other nodes, if the managers know that the service has already
    /// run this digest.
    ///
    /// - Parameter service: the service's id.
    /// - Throws: `refusal` for any other service, and for a name without a digest.
    public func copy(_ reference: ImageReference, runBy service: String, after refusal: Failure) async throws
        -> ImageSummary
    {
        // An OAuth 2 server answers an expired token with 400 (RFC 6749 section 5.2), which is `failedPrecondition`.
        let refusals: [Failure.Code] = [.unauthenticated, .permissionDenied, .failedPrecondition]
        guard refusals.contains(refusal.code), reference.digest != nil, let found = await peers?.find(reference),
            found.services.contains(service), !found.holders.isEmpty
        else { throw refusal }
        do {
            return try await join(PullKey(reference: reference, kind: .copy(found)))
        } catch {
            try Task.checkCancellation()
            throw Failure(refusal.code, "\(refusal); nodes that may have it: \(error)")
        }
    }
}
