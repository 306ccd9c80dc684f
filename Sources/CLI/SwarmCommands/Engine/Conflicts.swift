import ClusterModel
import DockerSchema

/// Read-modify-write updates, which are retried with the current object after a concurrent change.
extension EngineClient {
    /// - Parameter attempt: computes and writes the update from the given service.
    @discardableResult
    func changeService<Value>(
        _ service: Docker.Service, _ attempt: (Docker.Service) async throws -> Value
    ) async throws -> Value {
        var service = service
        var left = CommandLimits.writeAttempts
        while true {
            do {
                return try await attempt(service)
            } catch let failure as CommandFailure where failure.isStale && left > 1 {
                left -= 1
                service = try await get(["services", service.ID])
            }
        }
    }
}

extension CommandFailure {
    /// Whether the object changed between the read and the update.
    var isStale: Bool { cause == .staleVersion }

    /// Whether the daemon lacks the route, as opposed to an object that the request names.
    var isUnknownRoute: Bool { cause == .unknownRoute }

    /// Why the daemon refused the request.
    var cause: RefusalCause? { refusalCause?.kind(RefusalCause.self) }
    var causeSubject: String? { refusalCause?.subject }
    private var refusalCause: Cause? { LegacyText.refusal(httpStatus: httpStatus ?? 0, message).cause }
}
