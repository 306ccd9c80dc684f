import EnginePorts

/// Decides when the client of an exec stops waiting for background processes that hold the exited program's streams.
/// Pure.
struct ExecAftermath {
    enum Verdict: Hashable {
        case wait
        /// Nothing has moved since the last check.
        case idle
        /// Output keeps coming, as from a server that the program has started.
        case endless
    }

    private var outputBytes = 0
    private var hasOutputMoved = false
    private var hasInputMoved = false
    private var checks = 0

    mutating func onInput() { hasInputMoved = true }

    mutating func onOutput(bytes: Int) {
        outputBytes += bytes
        hasOutputMoved = true
    }

    /// Call every ``EngineLimits/execEndWait``.
    mutating func check(isClientBehind: Bool) -> Verdict {
        // A client that catches up just before the next check must not make the output look idle.
        defer { (hasOutputMoved, hasInputMoved) = (isClientBehind, false) }
        if isClientBehind || hasInputMoved { return .wait }
        guard hasOutputMoved else { return .idle }
        checks += 1
        return checks >= EngineLimits.lateOutputChecks && outputBytes >= EngineLimits.lateOutputBytes ? .endless : .wait
    }
}
