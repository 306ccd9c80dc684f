import ClusterMessages
public import ClusterModel
import GRPCCore
import LinuxSystem
import NIOCore
import NIOPosix
import Primitives

extension NodeConnections {
    /// Takes calls through the ``Switchboard`` of every manager while `isNeeded`, until cancelled.
    ///
    /// - Parameters:
    ///   - listener: the `HOST:PORT` on which this node listens.
    ///   - holders: the workers whose leases this node grants. It attends them too.
    public func attendManagers(
        for listener: String, and holders: @Sendable () -> [NodeContact], while isNeeded: @Sendable () -> Bool
    ) async {
        let local = HostPort.replacingWildcard(in: listener, with: "127.0.0.1")
        var running: [End: Task<Void, Never>] = [:]
        defer { for task in running.values { task.cancel() } }
        repeat {
            let addresses = managers()
            // Two streams to one node would end each other.
            let workers = holders().filter { !addresses.contains($0.address) }.map { End($0) }
            let wanted = isNeeded() ? addresses.map { End(address: $0, node: nil) } + workers : []
            for carrier in running.keys where !wanted.contains(carrier) {
                running.removeValue(forKey: carrier)?.cancel()
            }
            for carrier in wanted where running[carrier] == nil {
                running[carrier] = Task { await self.attend(carrier, for: local) }
            }
        } while (try? await PollTimer.wait(SwitchboardLimits.attendInterval)) != nil
    }

    /// The client's pings keep the router's mapping, and end the stream if the router has lost it.
    private func attend(_ carrier: End, for listener: String) async {
        var options = CallOptions.defaults
        options.waitForReady = false
        var pause: Duration
        repeat {
            pause = SwitchboardLimits.attendInterval
            do {
                try await client(to: carrier).ask(NodeCalls.attend, EmptyMessage(), options: options) { tickets in
                    for try await ticket in tickets {
                        NodeConnections.callBack(carrier.address, ticket.value, for: listener)
                    }
                }
            } catch {
                // Callers report the missing connection, and the agent's session its cause.
                if (error as? RPCError)?.code != .unavailable { pause = WireLimits.connectBackoffLast }
            }
        } while (try? await Clock.sleep(for: pause)) != nil
    }

    /// If this fails, the ticket expires and the manager closes the caller's connection.
    private static func callBack(_ manager: String, _ ticket: Switchboard.Ticket, for listener: String) {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        // Neither end sends anything before the manager has the ticket.
        Splice.join(HostPort.connect(to: manager, on: loop), HostPort.connect(to: listener, on: loop))
            .whenSuccess { remote, _ in remote.writeAndFlush(ByteBuffer(bytes: Preface.ticket + ticket), promise: nil) }
    }
}
