public import GRPCCore
public import Primitives

/// Maps between failure codes and gRPC status codes. Unlisted codes map to the internal error.
private let codes: [(failure: Failure.Code, rpc: RPCError.Code)] = [
    (.invalidArgument, .invalidArgument), (.notFound, .notFound), (.alreadyExists, .alreadyExists),
    (.conflict, .aborted), (.failedPrecondition, .failedPrecondition), (.permissionDenied, .permissionDenied),
    (.unauthenticated, .unauthenticated), (.unavailable, .unavailable), (.unknown, .unknown),
    (.resourceExhausted, .resourceExhausted), (.deadlineExceeded, .deadlineExceeded),
    (.unimplemented, .unimplemented), (.dataLoss, .dataLoss),
]

extension Failure {
    /// The gRPC error with the same code and message, for a caller on another node.
    public var rpc: RPCError {
        RPCError(
            code: codes.first { $0.failure == code }?.rpc ?? .internalError, message: ErrorText.fitting(description))
    }
}

extension RPCError {
    /// The inverse of ``Failure/rpc``.
    public var failure: Failure {
        Failure(codes.first { $0.rpc == code }?.failure ?? .internal, message)
    }

    /// Whether the call failed for lack of a connection. An error that the peer has sent has no cause.
    public var isOfConnection: Bool { code == .unavailable && cause != nil }
}

extension Failure {
    /// Converts any error to the failure that is sent to the peer.
    init(told error: any Error) {
        self = error as? Failure ?? (error as? RPCError)?.failure ?? Failure(.invalidArgument, "\(error)")
    }
}
