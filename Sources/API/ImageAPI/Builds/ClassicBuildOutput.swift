import Dockerfile
import EnginePorts

/// Formats a build's output like Docker's classic builder, because programs look for `Step 2/5 : RUN make` and `Using
/// cache`.
///
/// That builder runs one step at a time. Here several may run at once, so one step is shown, and the output of the
/// others is buffered until it ends.
struct ClassicBuildOutput {
    private struct Line {
        var text: String
        /// The index of the instruction's stage; nil before the first `FROM`.
        var stage: Int?
        var hasStep: Bool
        var isShown = false
    }

    private var lines: [Line] = []
    /// The step whose output is shown.
    private var current: Int?
    private var waiting: [BuildEvent] = []
    private var waitingBytes = 0
    private var skippedLines = 0
    /// Stages whose last step was cached. Following instructions without a step of their own are shown as cached too.
    private var cachedStages: Set<Int> = []
    private var currentStage: Int?
    private let maximumBytes: Int

    /// - Parameters:
    ///   - plan: nil if steps are known by their titles alone.
    ///   - maximumBytes: the limit for buffered output.
    init(_ plan: BuildPlan?, maximumBytes: Int = EngineLimits.buildOutputBytes) {
        self.maximumBytes = maximumBytes
        guard let plan else { return }
        var stage: Int?
        for instruction in plan.file.instructions {
            var isFrom = false
            if case .from = instruction.action { isFrom = true }
            if isFrom {
                if stage == plan.target { break }
                stage = (stage ?? -1) + 1
            }
            lines.append(Line(text: instruction.text, stage: stage, hasStep: isFrom || instruction.changesFiles))
        }
    }

    /// Output to show after an event.
    mutating func text(of event: BuildEvent) -> String {
        switch event {
        case .warning(let text): return "[Warning] \(text)\n"
        case .begun(let step, let title) where current == nil:
            current = step
            return header(title)
        case .said(let step, let text) where current == step: return text + "\n"
        case .ended(let step, let outcome) where current == step:
            current = nil
            return end(outcome) + textOfWaiting()
        case .said(_, let text):
            guard waitingBytes + text.utf8.count <= maximumBytes else {
                skippedLines += 1
                return ""
            }
            waitingBytes += text.utf8.count
        case .begun, .ended: break
        }
        waiting.append(event)
        return ""
    }

    private mutating func textOfWaiting() -> String {
        let events = waiting
        (waiting, waitingBytes) = ([], 0)
        return events.map { text(of: $0) }.joined()
    }

    /// The output after the last step: whatever is still buffered and, on success, the instructions that need no step.
    mutating func end(isComplete: Bool) -> String {
        var text = ""
        var count = 0
        repeat {
            current = nil
            count = waiting.count
            text += textOfWaiting()
        } while waiting.count < count
        if skippedLines > 0 { text += "[Warning] \(skippedLines) lines of output were skipped\n" }
        return isComplete ? text + rest() : text
    }

    /// The instructions after a stage's last step.
    private mutating func rest() -> String {
        let stages = Set(lines.filter { $0.isShown && $0.hasStep }.map(\.stage))
        let rest = lines.indices.filter { !lines[$0].hasStep && stages.contains(lines[$0].stage) }
        return rest.map { show($0) }.joined()
    }

    private mutating func header(_ title: String) -> String {
        // A title looks like `[build 2/5] RUN make`. Steps that belong to no instruction have no brackets.
        guard title.hasPrefix("["), let end = title.firstRange(of: "] ") else {
            currentStage = nil
            // This may be the step that writes the image, so first show the instructions after the last step.
            let isLastShown = lines.last { $0.hasStep }?.isShown == true
            return (isLastShown ? rest() : "") + title + "\n"
        }
        let instruction = String(title[end.upperBound...])
        guard let index = lines.firstIndex(where: { $0.hasStep && !$0.isShown && $0.text == instruction }) else {
            let count = title[..<end.lowerBound].split(whereSeparator: { $0 == " " || $0 == "[" }).last ?? ""
            return "Step \(count) : \(instruction)\n"
        }
        currentStage = lines[index].stage
        let earlier = lines.indices.prefix(index).filter { earlier in
            !lines[earlier].hasStep && (lines[earlier].stage == nil || lines[earlier].stage == currentStage)
        }
        return earlier.map { show($0) }.joined() + show(index)
    }

    private mutating func show(_ index: Int) -> String {
        guard !lines[index].isShown else { return "" }
        lines[index].isShown = true
        let isCached = !lines[index].hasStep && lines[index].stage.map(cachedStages.contains) == true
        return "Step \(index + 1)/\(lines.count) : \(lines[index].text)\n" + (isCached ? ClassicBuildOutput.cached : "")
    }

    private static let cached = " ---> Using cache\n"

    private mutating func end(_ outcome: BuildEvent.Outcome) -> String {
        defer { currentStage = nil }
        guard outcome == .cached else {
            if let currentStage { cachedStages.remove(currentStage) }
            return ""
        }
        // `FROM` with a local image does not count as a cached step.
        guard let currentStage else { return lines.isEmpty ? ClassicBuildOutput.cached : "" }
        let steps = lines.count { $0.stage == currentStage && $0.hasStep && $0.isShown }
        guard steps > 1 else { return "" }
        cachedStages.insert(currentStage)
        return ClassicBuildOutput.cached
    }
}
