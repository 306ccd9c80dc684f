import DockerSchema
import NIOCore
import NIOWebSocket
import StackClient
import SwarmClient
import Synchronization

/// The last message of a shell, with one of its fields.
struct ShellEnding: Codable, Hashable, Sendable {
    var exit: Int32?
    var problem: String?
}

/// Connects browsers to shells in tasks.
///
/// Binary messages are the terminal's input and output. The browser's text messages are a ``ShellSize``, and the
/// server's only one is a ``ShellEnding``.
final class DashboardShells: Sendable {
    private let count = Mutex(0)

    /// Upgrades even if the shell cannot start, because browsers hide the HTTP errors of WebSockets from the page.
    ///
    /// - Parameter size: nil if the request has no valid one.
    func answer(_ shell: TaskShell, _ size: ShellSize?, for address: String) -> DashboardAnswer {
        DashboardAnswer(
            body: .socket { socket in
                var ending = ShellEnding()
                do {
                    guard let size else { throw ShellBridge.invalidSize }
                    try self.reserve()
                    defer { self.count.withLock { $0 -= 1 } }
                    ending.exit = try await ShellBridge(shell, socket, address).run(size)
                } catch { ending.problem = CommandFailure.pageText(of: error) }
                socket.end(with: (try? DockerJSON.text(ending)) ?? "{}")
            })
    }

    private func reserve() throws {
        try count.withLock { count in
            guard count < DashboardLimits.shells else {
                throw CommandFailure("the dashboard has \(count) open shells, which is its limit: close one first")
            }
            count += 1
        }
    }
}

/// Copies between one WebSocket and its shell.
private final class ShellBridge: Sendable {
    static let invalidSize = CommandFailure("the terminal's size needs columns and rows from 1 to 65535")
    private static let disconnected = CommandFailure("the browser has disconnected")

    private let shell: TaskShell
    private let socket: DashboardSocket
    private let address: String
    private let hasStarted = Atomic(false)

    init(_ shell: TaskShell, _ socket: DashboardSocket, _ address: String) {
        self.shell = shell
        self.socket = socket
        self.address = address
    }

    /// Returns the shell's exit code. Any error ends the shell.
    func run(_ size: ShellSize) async throws -> Int32? {
        let (terminals, started) = AsyncStream.makeStream(of: TaskShell.Terminal.self)
        return try await withThrowingTaskGroup(of: Int32?.self) { group in
            defer { group.cancelAll() }
            group.addTask { [self] in
                try await shell.run(size) { terminal in
                    Console.error("shell in task \(terminal.name) (\(shell.taskID)) from \(address)")
                    hasStarted.store(true, ordering: .relaxed)
                    started.yield(terminal)
                } output: { bytes in
                    try checkLogin()
                    try await socket.send(bytes)
                }
            }
            group.addTask { [self] in
                for await terminal in terminals { try await copyInput(to: terminal) }
                return nil
            }
            group.addTask { try await self.watch() }
            return try await group.next() ?? nil
        }
    }

    private func copyInput(to terminal: TaskShell.Terminal) async throws {
        for try await message in socket.messages {
            try checkLogin()
            // Input and resizing fail once the shell has exited, which the output side reports.
            if message.opcode == .binary {
                try? await terminal.input.send(message.unmaskedData)
            } else if let size = try? DockerJSON.decode(ShellSize.self, from: message.unmaskedData.readableBytesView),
                size.columns > 0, size.rows > 0
            {
                try? await terminal.resize(to: size)
            } else {
                throw ShellBridge.invalidSize
            }
        }
        throw ShellBridge.disconnected
    }

    /// Throws when an idle or blocked shell has to end.
    private func watch() async throws -> Int32? {
        let deadline = ContinuousClock.now + .seconds(DashboardLimits.shellStartSeconds)
        while true {
            try await Task.sleep(for: .seconds(DashboardLimits.shellCheckSeconds))
            // An interrupted start could leave a shell without a watchdog, so only the timeout interrupts it.
            if hasStarted.load(ordering: .relaxed) {
                try checkLogin()
                guard socket.isConnected else { throw ShellBridge.disconnected }
            } else if ContinuousClock.now > deadline {
                throw CommandFailure(
                    "the shell did not start within \(DashboardLimits.shellStartSeconds) s: check the task's node")
            }
        }
    }

    private func checkLogin() throws {
        guard socket.goesOn() else { throw CommandFailure("the login has ended: log in again") }
    }
}
