import Glibc
public import LinuxSystem
import Primitives

extension Container {
    /// Connects to a TCP port on the container's loopback interface, so the port need not be published.
    ///
    /// - Throws: ``Failure`` `unavailable` if nothing listens there.
    public func connect(toPort port: UInt16) async throws -> SharedDescriptor {
        let network = SharedDescriptor(try openNetworkNamespace())
        return try await OwnThread.run("container port") { [id] in
            var refusal = Errno.connectionRefused
            do throws(Errno) {
                try Namespaces.network.enter(network.descriptor)
            } catch { throw Failure(.internal, "cannot enter the network of container \(id): \(error)") }
            for address in ["127.0.0.1", "::1"] {
                do throws(Errno) {
                    let socket = try InternetSocket.connectTCP(address, port: port)
                    try awaitConnection(socket)
                    return SharedDescriptor(socket)
                } catch .connectionRefused {
                    continue
                } catch { refusal = error }
            }
            throw Failure(
                .unavailable, "nothing answers at port \(port) of container \(id), on its loopback: \(refusal)")
        }
    }
}

func awaitConnection(
    _ socket: borrowing OwnedDescriptor, milliseconds: Int32 = RuntimeLimits.portMilliseconds
) throws(Errno) {
    var entry = pollfd(fd: socket.number, events: Int16(POLLOUT), revents: 0)
    var count: Int32
    repeat { count = poll(&entry, 1, milliseconds) } while count < 0 && errno == EINTR
    guard count > 0 else { throw count == 0 ? .timedOut : .current }
    var problem: Int32 = 0
    var size = socklen_t(MemoryLayout<Int32>.size)
    guard getsockopt(socket.number, SOL_SOCKET, SO_ERROR, &problem, &size) == 0 else { throw .current }
    guard problem == 0 else { throw Errno(problem) }
}
