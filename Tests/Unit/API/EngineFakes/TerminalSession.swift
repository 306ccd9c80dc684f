import Foundation
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// A program on a terminal that a test types into and reads from.
public final class TerminalSession: Sendable {
    private let terminal: FakeTerminal
    private let process: FakeProcess
    private let shown = Mutex("")

    public init(_ tool: CommandLineTool, _ arguments: [String], on engine: FakeEngine) throws {
        terminal = try FakeTerminal()
        let environment = [
            "DOCKER_HOST=unix://\(engine.socketPath)", "HOME=/nonexistent", "PATH=/usr/bin:/bin", "TERM=dumb",
        ]
        process = try FakeProcess(
            tool.path, [tool.path] + arguments, environment, [terminal.other, terminal.other, terminal.other])
        terminal.other.descriptor.end()
        Thread.detachNewThread { [self] in
            // The read fails with EIO once the program has exited.
            while let bytes = try? terminal.own.descriptor.read(upTo: 65_536), !bytes.isEmpty {
                let text = String(decoding: bytes.filter { $0 != UInt8(ascii: "\r") }, as: UTF8.self)
                shown.withLock { $0 += text }
            }
        }
    }

    /// The output so far, without carriage returns.
    public var text: String { shown.withLock { $0 } }

    public func type(_ text: String) throws { try terminal.own.descriptor.write(all: Array(text.utf8)) }

    /// Waits for the program to exit, and returns its exit code.
    public func end() async -> Int32 {
        await withCheckedContinuation { continuation in
            Thread.detachNewThread { [process] in continuation.resume(returning: process.awaitEnd()) }
        }
    }
}
