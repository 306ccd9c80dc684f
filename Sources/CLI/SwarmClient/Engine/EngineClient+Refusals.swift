import ClusterModel

extension EngineClient {
    /// The error for a request, or a part of one, that the daemon does not know.
    package func lacks(_ subject: String) -> CommandFailure {
        CommandFailure(
            "the daemon at \(address) does not know \(subject). If it is too old for this command, upgrade it")
    }

    /// Names the request in the refusal of an unknown route, and in that of a proxy.
    func explained(_ refusal: CommandFailure, of method: String, _ path: [String]) -> CommandFailure {
        var failure: CommandFailure = refusal
        let request: String = "\(method) /\(path.joined(separator: "/"))"
        // The daemon explains each of its refusals, unless the response cannot have a body.
        failure.isBlockedByProxy = refusal.isBlockedByProxy && method != "HEAD"
        if failure.isUnknownRoute {
            failure.statedCause = Cause(RefusalCause.unknownRoute)
            failure.message = lacks(request).message
        } else if failure.isBlockedByProxy {
            failure.message =
                "a proxy at \(address) does not pass \(request): let it pass, or use the daemon's own socket"
        }
        return failure
    }
}
