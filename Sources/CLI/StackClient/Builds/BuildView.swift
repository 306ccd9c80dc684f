import DockerSchema
package import SwarmClient

/// Shows a build's progress on standard error, because standard output may carry an archive.
package struct BuildView {
    /// Without the explicit `Sendable`, Swift 6.2 crashes at a conformance in another module.
    package enum Mode: String, CaseIterable, Sendable {
        /// `tty` on a terminal, else `plain`.
        case auto
        /// The full output of all commands.
        case plain
        /// One line per finished step, and a status line for a running one.
        case tty
        /// Nothing but errors.
        case quiet
    }

    private let mode: Mode
    private let output: CommandOutput
    private var titles: [Int: String] = [:]
    private var hasStatus = false

    package init(_ mode: Mode, to output: CommandOutput = .standard) {
        self.output = output
        self.mode = mode == .auto ? (output.isErrorTerminal ? .tty : .plain) : mode
    }

    mutating func show(_ step: Docker.BuildStep) {
        switch mode {
        case .quiet: break
        // A command's own output passes unchanged, like a container's log.
        case .auto where step.event == .said, .plain where step.event == .said:
            output.write(bytes: "#\(step.number) \(HiddenValues.masked(step.text))\n".utf8, toError: true)
        case .auto, .plain:
            if step.event == .warning {
                output.warning(step.text)
            } else {
                output.error("#\(step.number) \(step.text)")
            }
        case .tty: showFolded(step)
        }
    }

    private mutating func showFolded(_ step: Docker.BuildStep) {
        let title = titles[step.number] ?? ""
        switch step.event {
        case .begun:
            titles[step.number] = step.text
            status(step.text)
        case .said: status("\(title): \(step.text)")
        case .ended:
            titles[step.number] = nil
            end()
            output.error("\(BuildView.cut(title))  \(step.text)")
            // Show another running step.
            if let other = titles.min(by: { $0.key < $1.key }) { status(other.value) }
        case .warning:
            end()
            output.warning(step.text)
        }
    }

    private mutating func status(_ text: String) {
        output.status(BuildView.cut(text), toError: true)
        hasStatus = true
    }

    /// Truncates to the terminal's width, because a wrapped status line could not be erased.
    private static func cut(_ text: String) -> String {
        let room = max(20, (LocalTerminal.size.map { Int($0.columns) } ?? 80) - 12)
        let line = TerminalText.line(TerminalText.withoutColors(String(text.prefix { !$0.isNewline })))
        return line.count > room ? line.prefix(room - 1) + "…" : line
    }

    /// Clears the status line.
    mutating func end() {
        if hasStatus { output.status("", toError: true) }
        hasStatus = false
    }
}
