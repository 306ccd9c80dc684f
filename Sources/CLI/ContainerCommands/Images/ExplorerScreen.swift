import CommandSupport
import FoundationEssentials
import Glibc
import ImageContents
import NIOCore
import SwarmClient

/// Runs an ``Explorer`` in the terminal: reads keys and draws the screen.
enum ExplorerScreen {
    private enum Event: Sendable {
        case keys([Key])
        case resized
        /// A termination signal arrived, or input ended.
        case ended
    }

    static func show(_ image: ImageContents) async throws {
        let input = try InputReader()
        let signals = ProcessSignals([SIGWINCH, SIGTERM, SIGHUP, SIGINT])
        let (events, source) = AsyncStream.makeStream(of: Event.self)
        try LocalTerminal.makeRaw()
        // Switch to the alternate screen, hide the cursor, and disable line wrapping.
        Console.write(bytes: "\u{1b}[?1049h\u{1b}[?25l\u{1b}[?7l".utf8)
        defer {
            Console.write(bytes: "\u{1b}[?7h\u{1b}[?25h\u{1b}[?1049l".utf8)
            LocalTerminal.restore()
        }
        await withTaskGroup(of: Void.self) { group in
            group.addTask {
                while let bytes = try? await input.next() { source.yield(.keys(Key.read(bytes.readableBytesView))) }
                source.yield(.ended)
            }
            group.addTask {
                for await number in signals.numbers { source.yield(number == SIGWINCH ? .resized : .ended) }
            }
            defer { group.cancelAll() }
            var explorer = Explorer(image)
            draw(&explorer)
            for await event in events {
                switch event {
                case .keys(let keys): for key in keys { if !explorer.press(key) { return } }
                case .resized: break
                case .ended: return
                }
                draw(&explorer)
            }
        }
    }

    private static let hasColours = ProcessInfo.processInfo.environment["NO_COLOR"]?.isEmpty ?? true

    private static func draw(_ explorer: inout Explorer) {
        let size = LocalTerminal.size ?? LocalTerminal.Size(columns: 80, rows: 24)
        explorer.resize(rows: Int(size.rows))
        let lines = explorer.screen(columns: Int(size.columns), rows: Int(size.rows))
        let text = lines.map { line in "\r\u{1b}[K" + line.spans.map(styled).joined() }.joined(separator: "\r\n")
        Console.write(bytes: ("\u{1b}[H" + text).utf8)
    }

    /// The only place that adds escape sequences to the image's text within a line.
    private static func styled(_ span: ScreenLine.Span) -> String {
        var codes: [String] = []
        switch span.style {
        case .plain: break
        case .title: codes.append("1")
        case .faint: codes.append("2")
        case .added: if hasColours { codes.append("32") }
        case .changed: if hasColours { codes.append("33") }
        case .removed: if hasColours { codes.append("31") }
        }
        if span.isMarked { codes.append("7") }
        return codes.isEmpty ? span.text.text : "\u{1b}[\(codes.joined(separator: ";"))m\(span.text.text)\u{1b}[0m"
    }
}
