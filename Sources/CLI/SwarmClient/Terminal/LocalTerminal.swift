import Glibc
import Synchronization

/// The terminal that this process was started on.
package enum LocalTerminal {
    private static let settings = Mutex<termios?>(nil)

    package struct Size: Hashable, Sendable {
        package var columns: UInt16
        package var rows: UInt16

        package init(columns: UInt16, rows: UInt16) { (self.columns, self.rows) = (columns, rows) }
    }

    package static var isInput: Bool { isatty(STDIN_FILENO) == 1 }

    /// The size of standard output's terminal; nil if it is not a terminal.
    package static var size: Size? {
        var size = winsize()
        guard ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0, size.ws_row > 0 else { return nil }
        return Size(columns: size.ws_col, rows: size.ws_row)
    }

    /// Switches to raw mode, which passes keystrokes unprocessed, until ``restore()``.
    ///
    /// - Parameter keepsOutput: keeps output processing, so that printed lines still begin in the first column.
    package static func makeRaw(keepsOutput: Bool = false) throws {
        try settings.withLock { before in
            var current = termios()
            guard tcgetattr(STDIN_FILENO, &current) == 0 else { throw failure }
            before = before ?? current
            let output = current.c_oflag
            cfmakeraw(&current)
            if keepsOutput { current.c_oflag = output }
            guard tcsetattr(STDIN_FILENO, TCSANOW, &current) == 0 else { throw failure }
        }
    }

    /// Switches to raw mode again after another process has changed it.
    package static func renewRaw() throws {
        if settings.withLock({ $0 != nil }) { try makeRaw() }
    }

    /// Restores the original mode. Idempotent.
    package static func restore() {
        settings.withLock { before in
            guard var settings = before else { return }
            tcsetattr(STDIN_FILENO, TCSANOW, &settings)
            before = nil
        }
    }

    private static var failure: CommandFailure {
        CommandFailure("cannot use the terminal: \(String(cString: strerror(errno)))")
    }
}
