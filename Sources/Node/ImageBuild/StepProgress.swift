import Dockerfile
import LinuxSystem
import Primitives
import Synchronization

/// Numbers a build's steps, reports their progress, and keeps the last output lines of each.
final class StepProgress: Sendable {
    private struct State {
        var count = 0
        var begun: [Int: Instant] = [:]
        var lastLines: [Int: [String]] = [:]
        var warnings: [String] = []
    }

    private let state = Mutex(State())
    private let report: @Sendable (BuildEvent) -> Void

    init(_ report: @escaping @Sendable (BuildEvent) -> Void) { self.report = report }

    func begin(_ title: String) -> Int {
        let step = state.withLock { state in
            state.count += 1
            state.begun[state.count] = Clock.now
            return state.count
        }
        report(.begun(step: step, title: title))
        return step
    }

    func say(_ text: String, _ step: Int) {
        let line =
            text.utf8.count <= ImageBuildLimits.outputLineBytes
            ? text : String(text.prefix(ImageBuildLimits.outputLineBytes)) + "…"
        state.withLock { state in
            state.lastLines[step, default: []].append(line)
            if state.lastLines[step, default: []].count > ImageBuildLimits.lastOutputLines {
                state.lastLines[step]?.removeFirst()
            }
        }
        report(.said(step: step, text: line))
    }

    func lastLines(of step: Int) -> [String] { state.withLock { $0.lastLines[step] ?? [] } }

    func end(_ step: Int, isCached: Bool) {
        guard !isCached else { return end(step, .cached) }
        let begun = state.withLock { $0.begun[step] } ?? Clock.now
        end(step, .done(milliseconds: (Clock.now - begun).wholeMilliseconds))
    }

    func end(_ step: Int, _ error: any Error) {
        end(step, error is CancellationError || Task.isCancelled ? .cancelled : .failed)
    }

    private func end(_ step: Int, _ outcome: BuildEvent.Outcome) {
        state.withLock { state in
            state.begun[step] = nil
            state.lastLines[step] = nil
        }
        report(.ended(step: step, outcome))
    }

    func warn(_ text: String) {
        let isNew = state.withLock { state in
            guard !state.warnings.contains(text) else { return false }
            state.warnings.append(text)
            return true
        }
        if isNew { report(.warning(text)) }
    }

    var warnings: [String] { state.withLock { $0.warnings } }
}
