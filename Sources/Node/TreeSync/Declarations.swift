public import Primitives

public struct PassProgress: Hashable, Sendable {
    public var visitedBytes: UInt64
    public var readBytes: UInt64
    public var sentBytes: UInt64
    public init(visitedBytes: UInt64 = 0, readBytes: UInt64 = 0, sentBytes: UInt64 = 0) { fatalError() }
}
public struct TreeSurvey: Hashable, Sendable {
    public let bytes: UInt64
    public let files: UInt64
    public let lastChange: Timestamp
    public init(of roots: [String]) throws(Failure) { fatalError() }
}
public final class TreeSnapshot: Sendable {
    public static func canClone(in folder: String) -> Bool { fatalError() }
    public init(of source: String, at target: String) throws(Failure) { fatalError() }
    public func refresh(progress: (PassProgress) throws -> Void) throws { fatalError() }
}
public struct TreeKey: Sendable {
    public init() { fatalError() }
    public init(bytes: [UInt8]) throws(Failure) { fatalError() }
    public let bytes: [UInt8]
}
public final class TreeSender: Sendable {
    public init(roots: [String], key: TreeKey) {}
    public func take(inventory batch: [UInt8]) throws(Failure) { fatalError() }
    @discardableResult
    public func pass(progress: (PassProgress) throws -> Void, emit: ([UInt8]) throws -> Void) throws -> PassProgress { fatalError() }
}
public enum TreeInventory {
    public static func list(roots: [String], key: TreeKey, progress: (PassProgress) throws -> Void, emit: ([UInt8]) throws -> Void) throws { fatalError() }
}
public final class TreeReceiver: Sendable {
    public init(roots: [String]) {}
    public func apply(_ batch: [UInt8]) throws(Failure) { fatalError() }
    public func endPass() throws(Failure) { fatalError() }
}
public final class BatchFile: Sendable {
    public init(creating path: String) throws(Failure) { fatalError() }
    public func append(_ batch: [UInt8]) throws(Failure) { fatalError() }
    public func finish(isDurable: Bool) throws(Failure) { fatalError() }
    public static func read(_ path: String, _ each: ([UInt8]) throws -> Void) throws { fatalError() }
}
