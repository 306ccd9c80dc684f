public import ClusterMessages
internal import ConnectionFaults
internal import GRPCCore
internal import NIOCore
internal import NIOPosix
internal import Primitives

extension NodeConnections {
    /// Makes a handshake with the node at the address, and has each of the managers make one. A manager that does not
    /// answer has no say: the promotion may be meant to replace it.
    ///
    /// - Throws: ``Failure`` `failedPrecondition` with the first reason.
    public func run(_ test: AddressTest, alsoOn managers: [String] = []) async throws {
        do {
            let loop = MultiThreadedEventLoopGroup.singleton.next()
            _ = try await probe(End(address: test.address, node: test.node), on: loop).get()
        } catch {
            throw Failure(.failedPrecondition, "the node does not answer at \(test.address): \(ConnectionFault(error))")
        }
        try await withThrowingTaskGroup(of: Void.self) { group in
            for manager in managers { group.addTask { try await self.ask(manager, toRun: test) } }
            try await group.waitForAll()
        }
    }

    private func ask(_ manager: String, toRun test: AddressTest) async throws {
        var options = CallOptions.defaults
        options.waitForReady = false
        options.timeout = WireLimits.linkConnect + SwitchboardLimits.answerTimeout
        do {
            _ = try await client(to: manager).ask(NodeCalls.testAddress, test, options: options)
        } catch let error as RPCError {
            guard error.code == .failedPrecondition else { return }
            throw Failure(.failedPrecondition, "for the manager at \(manager), \(error.message)")
        }
    }
}
