import ClusterModel
import Compose
import FoundationEssentials
import Glibc
import Primitives

/// The process's terminal: ``CommandOutput/standard``, and the questions to the user.
package enum Console {
    private static let output = CommandOutput.standard

    package static var isTerminal: Bool { output.isTerminal }
    package static var isErrorTerminal: Bool { output.isErrorTerminal }
    /// Whether standard output is `/dev/null`.
    package static var isDiscarded: Bool {
        var own: stat = stat()
        var null: stat = stat()
        return fstat(STDOUT_FILENO, &own) == 0 && stat("/dev/null", &null) == 0 && own.st_mode & S_IFMT == S_IFCHR
            && own.st_rdev == null.st_rdev
    }
    package static var width: Int? { output.width }

    package static func line(_ text: String) { output.line(text) }
    package static func row(_ text: String) { output.row(text) }
    package static func error(_ text: String) { output.error(text) }
    package static func warning(_ text: String) { output.warning(text) }
    package static func data(_ text: String) { output.data(text) }
    package static func status(_ text: String, toError: Bool = false) { output.status(text, toError: toError) }
    package static func write(bytes: some Sequence<UInt8>, toError: Bool = false) {
        output.write(bytes: bytes, toError: toError)
    }

    /// Redraws the terminal with new lines. Lines that do not fit are replaced by their count.
    package static func replaceScreen(with lines: [String]) {
        var lines = lines
        // Leave the last row for the cursor.
        if let rows = LocalTerminal.size.map({ Int($0.rows) - 1 }), rows > 1, lines.count > rows {
            lines = lines.prefix(rows - 1) + ["… \(lines.count - rows + 1) more"]
        }
        let (home, endOfLine, rest) = ("\u{1b}[H", "\u{1b}[K\n", "\u{1b}[J")
        output.write(
            home + lines.map { TerminalText.lines(HiddenValues.masked($0)) + endOfLine }.joined() + rest,
            to: STDOUT_FILENO)
    }

    /// Reads a line of standard input. On a terminal, prompts for it and disables echo.
    package static func secret(_ prompt: String, isTrimmed: Bool = true) throws -> String {
        func answer() throws -> String {
            let line = try inputLine() ?? ""
            return isTrimmed ? String(line.stripped) : line
        }
        guard isatty(STDIN_FILENO) == 1 else { return try answer() }
        var settings = termios()
        guard tcgetattr(STDIN_FILENO, &settings) == 0 else { throw CommandFailure("cannot use the terminal") }
        let before = settings
        settings.c_lflag &= ~tcflag_t(ECHO)
        tcsetattr(STDIN_FILENO, TCSANOW, &settings)
        defer {
            var before = before
            tcsetattr(STDIN_FILENO, TCSANOW, &before)
            error("")
        }
        output.write(TerminalText.lines(prompt), to: STDERR_FILENO)
        return try answer()
    }

    /// Asks for confirmation on the terminal.
    ///
    /// - Throws: ``CommandFailure`` if standard input is not a terminal.
    package static func confirms(_ prompt: String, byDefault: Bool = false) throws -> Bool {
        guard isatty(STDIN_FILENO) == 1 else {
            throw CommandFailure("cannot ask for confirmation, as standard input is not a terminal: add --yes")
        }
        output.write(TerminalText.lines(prompt), to: STDERR_FILENO)
        let answer: String = try (inputLine() ?? "").stripped.lowercased()
        return byDefault ? !["n", "no"].contains(answer) : ["y", "yes"].contains(answer)
    }

    /// Asks for confirmation on standard input, which may be a pipe (`yes | …`). EOF is an error.
    package static func agrees(_ prompt: String) throws -> Bool {
        output.write(TerminalText.lines(prompt), to: STDERR_FILENO)
        guard let answer = try inputLine() else {
            error("")
            throw CommandFailure(
                "nothing was removed, as standard input ended without a confirmation: answer y, or add --force")
        }
        return ["y", "yes"].contains(answer.stripped.lowercased())
    }

    /// Reads a line of standard input, without its end; nil if the input has ended.
    package static func inputLine(limit: Int = ModelLimits.secretBytes) throws -> String? {
        var bytes: [UInt8] = []
        // ``ProcessEnd`` flushes, and so waits for the lock of standard input, which would delay Ctrl-C until the answer.
        while case let byte = getchar_unlocked(), byte != 0x0a {
            if byte == EOF {
                if bytes.isEmpty { return nil }
                break
            }
            guard bytes.count < limit else {
                throw CommandFailure("a line of standard input has more than the limit of \(limit) bytes")
            }
            bytes.append(UInt8(truncatingIfNeeded: byte))
        }
        if bytes.last == 0x0d { bytes.removeLast() }
        return String(decoding: bytes, as: UTF8.self)
    }
}
