import Glibc
import LinuxSystem
public import Primitives

extension Container {
    /// Sends a request to a TCP port from inside the container's network namespace, without running a program in the
    /// container.
    ///
    /// - Parameters:
    ///   - addresses: the container's own addresses, for a program that does not listen on loopback.
    ///   - question: the request; empty to test only that the port accepts a connection.
    /// - Returns: the start of the response, including its first line; empty if the request is empty.
    /// - Throws: ``Failure`` with a message for users.
    public func ask(
        port: UInt16, at addresses: [IPv4Address] = [], _ question: [UInt8] = [], within limit: Duration
    ) async throws -> [UInt8] {
        let network = SharedDescriptor(try openNetworkNamespace())
        let deadline = Clock.now + limit
        return try await OwnThread.run("probe") { [id] in
            do throws(Errno) {
                try Namespaces.network.enter(network.descriptor)
            } catch { throw Failure(.internal, "cannot enter the network of container \(id): \(error)") }
            do throws(Errno) {
                let places = ["127.0.0.1", "::1"] + addresses.map(\.description)
                let socket = try PortProbe.socket(to: port, at: places, until: deadline)
                return try question.isEmpty ? [] : PortProbe.answer(to: question, on: socket, until: deadline)
            } catch .timedOut {
                throw Failure(.deadlineExceeded, "port \(port) has not answered within \(limit)")
            } catch { throw Failure(.unavailable, "port \(port): \(error)") }
        }
    }
}

private enum PortProbe {
    /// Connects to the first address that accepts. If none does, throws the first error: loopback's is the most
    /// informative.
    static func socket(
        to port: UInt16, at addresses: [String], until deadline: Instant
    ) throws(Errno) -> OwnedDescriptor {
        var refusal: Errno?
        for address in addresses {
            do throws(Errno) {
                let socket = try InternetSocket.connectTCP(address, port: port)
                try awaitConnection(socket, milliseconds: milliseconds(until: deadline))
                return socket
            } catch .timedOut { throw .timedOut } catch { refusal = refusal ?? error }
        }
        throw refusal ?? .connectionRefused
    }

    static func answer(
        to question: [UInt8], on socket: borrowing OwnedDescriptor, until deadline: Instant
    ) throws(Errno) -> [UInt8] {
        var rest = question[...]
        while !rest.isEmpty {
            try wait(for: POLLOUT, on: socket, until: deadline)
            rest = rest.dropFirst(try InternetSocket.write(rest, to: socket))
        }
        var heard: [UInt8] = []
        while heard.count < RuntimeLimits.probeAnswerBytes, !heard.contains(UInt8(ascii: "\n")) {
            try wait(for: POLLIN, on: socket, until: deadline)
            do throws(Errno) {
                let piece = try socket.read(upTo: RuntimeLimits.probeAnswerBytes)
                if piece.isEmpty { break }
                heard += piece
            } catch .tryAgain { continue }
        }
        return heard
    }

    private static func wait(
        for event: Int32, on socket: borrowing OwnedDescriptor, until deadline: Instant
    ) throws(Errno) {
        var entry = pollfd(fd: socket.number, events: Int16(event), revents: 0)
        var count: Int32
        repeat { count = try poll(&entry, 1, milliseconds(until: deadline)) } while count < 0 && errno == EINTR
        guard count > 0 else { throw count == 0 ? .timedOut : .current }
    }

    private static func milliseconds(until deadline: Instant) throws(Errno) -> Int32 {
        let left = (deadline - Clock.now).wholeMilliseconds
        guard left > 0 else { throw .timedOut }
        return Int32(clamping: left)
    }
}
