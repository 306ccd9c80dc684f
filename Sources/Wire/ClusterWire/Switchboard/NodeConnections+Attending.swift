import ClusterMessages
import ClusterModel
import GRPCCore
import NIOCore
import NIOPosix
import Primitives

extension NodeConnections {
    /// Takes calls through the ``Switchboard`` of every manager while `isNeeded`, until cancelled.
    ///
    /// - Parameter listener: the `HOST:PORT` on which this node listens.
    public func attendManagers(for listener: String, while isNeeded: @Sendable () -> Bool) async {
        let local = HostPort.replacingWildcard(in: listener, with: "127.0.0.1")
        var running: [String: Task<Void, Never>] = [:]
        defer { for task in running.values { task.cancel() } }
        repeat {
            let wanted = isNeeded() ? managers() : []
            for manager in running.keys where !wanted.contains(manager) {
                running.removeValue(forKey: manager)?.cancel()
            }
            for manager in wanted where running[manager] == nil {
                running[manager] = Task { await self.attend(manager, for: local) }
            }
        } while (try? await Task.sleep(for: SwitchboardLimits.attendInterval)) != nil
    }

    /// The client's pings keep the router's mapping, and end the stream if the router has lost it.
    private func attend(_ manager: String, for listener: String) async {
        var options = CallOptions.defaults
        options.waitForReady = false
        var pause: Duration
        repeat {
            pause = SwitchboardLimits.attendInterval
            do {
                try await client(to: manager).ask(NodeCalls.attend, EmptyMessage(), options: options) { tickets in
                    for try await ticket in tickets { NodeConnections.callBack(manager, ticket.value, for: listener) }
                }
            } catch {
                // Callers report the missing connection, and the agent's session its cause.
                if (error as? RPCError)?.code != .unavailable { pause = WireLimits.connectBackoffLast }
            }
        } while (try? await Task.sleep(for: pause)) != nil
    }

    /// If this fails, the ticket expires and the manager closes the caller's connection.
    private static func callBack(_ manager: String, _ ticket: Switchboard.Ticket, for listener: String) {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        // Neither end sends anything before the manager has the ticket.
        Splice.join(HostPort.connect(to: manager, on: loop), HostPort.connect(to: listener, on: loop))
            .whenSuccess { remote, _ in remote.writeAndFlush(ByteBuffer(bytes: Preface.ticket + ticket), promise: nil) }
    }
}
