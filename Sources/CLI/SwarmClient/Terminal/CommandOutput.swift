import FoundationEssentials
import Glibc

/// The destination of progress and warnings. All text passes through ``TerminalText``, except for `data` and
/// `write(bytes:)`.
package struct CommandOutput: Sendable {
    /// Standard output and standard error.
    package static let standard = CommandOutput(sink: nil)

    private let sink: (@Sendable (String) -> Void)?
    private var onMessage: (@Sendable (OutputMessage) -> Void)?
    /// Receives each warning as well.
    package var onWarning: (@Sendable (String) -> Void)?

    /// - Parameter sink: receives the text of both streams, with its line ends.
    package init(sink: (@Sendable (String) -> Void)?) { self.sink = sink }

    /// An output that prints nothing. It passes on the texts of `line`, `note` and `warning`, and drops all others.
    package static func messages(to receiver: @escaping @Sendable (OutputMessage) -> Void) -> CommandOutput {
        var output = CommandOutput { _ in }
        output.onMessage = receiver
        return output
    }

    package var isTerminal: Bool { sink == nil && isatty(STDOUT_FILENO) == 1 }
    package var isErrorTerminal: Bool { sink == nil && isatty(STDERR_FILENO) == 1 }

    /// Whether both streams go to one terminal, pipe or file.
    package var isMerged: Bool {
        var (first, second) = (stat(), stat())
        return sink == nil && fstat(STDOUT_FILENO, &first) == 0 && fstat(STDERR_FILENO, &second) == 0
            && first.st_dev == second.st_dev && first.st_ino == second.st_ino
    }

    /// The terminal's width; nil if standard output is not a terminal.
    package var width: Int? {
        guard isTerminal else { return nil }
        var size = winsize()
        guard ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0 else { return nil }
        return Int(size.ws_col)
    }

    package func line(_ text: String) {
        tell(.result, text)
        data(TerminalText.lines(HiddenValues.masked(text)))
    }
    /// Prints text that must stay on one line.
    package func row(_ text: String) { data(TerminalText.line(HiddenValues.masked(text))) }
    package func error(_ text: String) {
        write(TerminalText.lines(HiddenValues.masked(text)) + "\n", to: STDERR_FILENO)
    }
    package func warning(_ text: String) {
        onWarning?(text)
        EngineClient.record?.warn(text)
        tell(.warning, text)
        error("WARNING: \(text)")
    }
    package func note(_ text: String) {
        tell(.note, text)
        error("NOTE: \(text)")
    }
    /// Prints a line unchanged: JSON, or the result of a ``Template``.
    package func data(_ text: String) { write(text + "\n", to: STDOUT_FILENO) }
    package func write(bytes: some Sequence<UInt8>, toError: Bool = false) {
        write(Data(bytes), to: toError ? STDERR_FILENO : STDOUT_FILENO)
    }

    /// Replaces the terminal's current line.
    package func status(_ text: String, toError: Bool = false) {
        write("\r\u{1b}[K" + TerminalText.line(HiddenValues.masked(text)), to: toError ? STDERR_FILENO : STDOUT_FILENO)
    }

    private func tell(_ kind: OutputMessage.Kind, _ text: String) {
        onMessage?(OutputMessage(kind: kind, text: TerminalText.lines(HiddenValues.masked(text))))
    }

    func write(_ text: String, to descriptor: Int32) { write(Data(text.utf8), to: descriptor) }

    private func write(_ data: Data, to descriptor: Int32) {
        if let sink { return sink(String(decoding: data, as: UTF8.self)) }
        do {
            try data.withUnsafeBytes(OutputWriter(descriptor).writeBlocking)
        } catch {
            // A lost diagnostic changes neither the command's work nor its exit status.
            if descriptor == STDERR_FILENO { return }
            self.error("\(error)")
            ProcessEnd.leave(1)
        }
    }
}
