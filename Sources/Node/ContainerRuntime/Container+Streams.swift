import LaunchProtocol
public import LinuxSystem
import Primitives

/// Access to the standard streams of the container's program.
extension Container {
    /// Attaches to the program's streams, without earlier output. May be called before ``start()``.
    ///
    /// - Returns: a stream socket owned by the caller. It yields the program's output in Docker's frames (1 byte with
    ///   the stream number 1 or 2, 3 zeros, 4 bytes of big-endian length), or raw with a terminal. EOF follows once the
    ///   container has exited and all output was read. If `input` is set, writes go to the program's input; shutdown(2)
    ///   with SHUT_WR ends it.
    public func attach(input: Bool, output: Bool, error: Bool) async throws -> SharedDescriptor {
        let selection = StreamSelection(input: input, output: output, error: error)
        let answer = try await requestIfSupported(.attach(selection), what: "attach to container \(id)")
        let descriptors = answer.descriptors.map { SharedDescriptor(OwnedDescriptor(adopting: $0)) }
        guard let socket = descriptors.first else {
            throw Failure(.internal, "the supervisor of container \(id) said something unexpected")
        }
        return socket
    }

    /// Sets the size of the container's terminal.
    public func resize(columns: UInt16, rows: UInt16) async throws {
        _ = try await requestIfSupported(
            .resize(TerminalSize(columns: columns, rows: rows)), what: "resize the terminal of container \(id)")
    }

    /// Sends a request that older supervisors may not support.
    func requestIfSupported(_ request: ControlRequest, what: String) async throws -> SupervisorConnection.Answer {
        do {
            return try await connection.request(request, what: what)
        } catch let failure as LaunchFailure where failure.isOfUnknownRequest {
            throw Failure(
                .failedPrecondition,
                "cannot \(what): its supervisor is that of an earlier release, which cannot do it; start the container again"
            )
        }
    }
}
