import Logging
import Primitives
import WorkerNode

extension Daemon {
    /// Prepares for a machine shutdown: notifies the managers, withdraws tasks from DNS and published ports, stops all
    /// containers with their stop settings, and removes their networks. No container starts until the daemon is
    /// restarted.
    ///
    /// - Throws: ``Failure`` `unavailable` while the node joins or leaves.
    func endContainers() async throws {
        try await changing { daemon in
            daemon.log.notice("this machine shuts down: its containers are stopped")
            let agent: LocalAgent? =
                switch daemon.state {
                case .outside: nil
                case .locked(_, let agent), .member(_, let agent, _): agent
                }
            let machine = daemon.machine
            async let plain: Void = machine.endPlainContainers()
            await agent?.worker.end()
            await plain
            await machine.standAlone()
            daemon.log.notice("no container runs here any more, until swarmd is started again")
        }
    }
}
