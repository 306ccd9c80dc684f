import GRPCCore
import GRPCProtobuf
import Primitives
import SwiftProtobuf

/// The gRPC metadata that BuildKit clients send with a call.
struct BuildKitCallMetadata: Sendable {
    /// The reference of the build that a frontend call belongs to.
    var build: String?
    /// The id of the session that this call tunnels.
    var session: String?

    init(_ metadata: Metadata) {
        build = metadata[stringValues: "buildkit-controlapi-buildid"].first { _ in true }
        session = metadata[stringValues: "x-docker-expose-session-uuid"].first { _ in true }
    }
}

extension RPCRouter {
    /// Registers the handler of a unary call. The handler is cancelled if the client disconnects.
    mutating func answer<Input: SwiftProtobuf.Message & Sendable, Output: SwiftProtobuf.Message & Sendable>(
        _ service: String, _ method: String,
        _ body: @escaping @Sendable (Input, BuildKitCallMetadata) async throws -> Output
    ) {
        registerHandler(
            forMethod: .init(service, method, .unary), deserializer: ProtobufDeserializer<Input>(),
            serializer: ProtobufSerializer<Output>()
        ) { request, _ in
            let request = try await ServerRequest(stream: request)
            let notes = BuildKitCallMetadata(request.metadata)
            let output = try await cancellable { try await body(request.message, notes) }
            return StreamingServerResponse(single: ServerResponse(message: output))
        }
    }

    /// Registers the handler of a bidirectional streaming call.
    mutating func exchange<Input: SwiftProtobuf.Message & Sendable, Output: SwiftProtobuf.Message & Sendable>(
        _ service: String, _ method: String,
        _ body:
            @escaping @Sendable (RPCAsyncSequence<Input, any Error>, BuildKitCallMetadata, RPCWriter<Output>)
            async throws -> Void
    ) {
        registerHandler(
            forMethod: .init(service, method, .bidirectionalStreaming), deserializer: ProtobufDeserializer<Input>(),
            serializer: ProtobufSerializer<Output>()
        ) { request, _ in
            let notes = BuildKitCallMetadata(request.metadata)
            return StreamingServerResponse { writer in
                try await cancellable { try await body(request.messages, notes, writer) }
                return [:]
            }
        }
    }

    /// Registers the handler of a server-streaming call.
    mutating func stream<Input: SwiftProtobuf.Message & Sendable, Output: SwiftProtobuf.Message & Sendable>(
        _ service: String, _ method: String, _ body: @escaping @Sendable (Input, RPCWriter<Output>) async throws -> Void
    ) {
        registerHandler(
            forMethod: .init(service, method, .serverStreaming), deserializer: ProtobufDeserializer<Input>(),
            serializer: ProtobufSerializer<Output>()
        ) { request, _ in
            let request = try await ServerRequest(stream: request)
            return StreamingServerResponse { writer in
                try await cancellable { try await body(request.message, writer) }
                return [:]
            }
        }
    }
}

/// Cancels `body` when the client disconnects, which gRPC signals through its own handle, not by task cancellation.
private func cancellable<Result: Sendable>(_ body: @escaping @Sendable () async throws -> Result) async throws -> Result
{
    let task = Task { try await body() }
    do {
        return try await withRPCCancellationHandler {
            try await withTaskCancellationHandler {
                try await task.value
            } onCancel: {
                task.cancel()
            }
        } onCancelRPC: {
            task.cancel()
        }
    } catch let error as RPCError {
        throw RPCError(code: error.code, message: ErrorText.fitting(error.message), metadata: error.metadata)
    } catch is CancellationError {
        throw RPCError(code: .cancelled, message: BuildStatus.cancelled)
    } catch {
        // Use `unknown`: clients print any other code in front of the message.
        throw RPCError(code: .unknown, message: ErrorText.fitting("\(error)"))
    }
}
