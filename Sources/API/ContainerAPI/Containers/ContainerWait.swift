import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import NIOCore
import Primitives

extension ContainerAPI {
    /// Sends the response head only once the wait is registered. `docker run` starts the container when it gets the
    /// head, so no exit is missed.
    func containerWait(_ name: String, _ exchange: Exchange) async throws -> Response {
        let text = exchange.query["condition"] ?? WaitCondition.notRunning.rawValue
        guard let condition = WaitCondition(rawValue: text) else {
            throw Failure(.invalidArgument, "invalid condition: \"\(text)\"")
        }
        let id = name.utf8.count == 64 ? name : (try? await containers.container(name).id) ?? name
        let wait = ContainerWaiting(for: name, condition, containers, onEnd: watchers.add(.waiting, of: id))
        guard await wait.hasBegun else { return try Reply.json(Docker.ContainerWait(try await wait.end)) }
        let body = exchange.request.body
        return Response(
            // Watching for the client's disconnect consumes the connection's input, so it cannot serve another request.
            status: .ok, headers: [.contentType: "application/json", .connection: "close"],
            body: ResponseBody { writer in
                let answer = try await body.consumeWithCancellationOnInboundClose { _ in try await wait.answer }
                try await writer.write(ByteBuffer(bytes: try Reply.line(answer)))
                try await writer.finish(nil)
            })
    }
}

/// A wait for a container, cancelled when this object is released.
private final class ContainerWaiting: Sendable {
    private let work: Task<ContainerEnd, any Error>
    private let begun: AsyncStream<Void>

    init(for name: String, _ condition: WaitCondition, _ port: any ContainerPort, onEnd: @escaping @Sendable () -> Void)
    {
        let (begun, continuation) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
        self.begun = begun
        work = Task {
            defer {
                continuation.finish()
                onEnd()
            }
            return try await port.wait(for: name, condition) { continuation.yield() }
        }
    }

    deinit { work.cancel() }

    /// Waits until the wait is registered; false if it finishes or fails before that.
    var hasBegun: Bool {
        get async {
            for await _ in begun { return true }
            return false
        }
    }

    /// The response body. Failures are reported in it, because the status is already sent.
    var answer: Docker.ContainerWait {
        get async throws {
            do {
                return Docker.ContainerWait(try await end)
            } catch let failure as Failure {
                return Docker.ContainerWait(StatusCode: -1, Error: Docker.WaitError(Message: "\(failure)"))
            }
        }
    }

    var end: ContainerEnd {
        get async throws {
            try await withTaskCancellationHandler {
                try await work.value
            } onCancel: {
                work.cancel()
            }
        }
    }
}

extension Docker.ContainerWait {
    fileprivate init(_ end: ContainerEnd) {
        self.init(
            StatusCode: Int64(end.exitCode),
            Error: end.error.isEmpty ? nil : Docker.WaitError(Message: end.error))
    }
}
