import CLinux
import Glibc

/// epoll(7), level-triggered: each descriptor is watched under a token that its events carry.
public struct EventQueue: ~Copyable, Sendable {
    private let descriptor: OwnedDescriptor

    public struct Interest: OptionSet, Sendable {
        public let rawValue: UInt32
        public init(rawValue: UInt32) { self.rawValue = rawValue }

        public static let readable = Interest(rawValue: 0x1)
        public static let writable = Interest(rawValue: 0x4)
        /// Reported whether asked for or not.
        public static let failed = Interest(rawValue: 0x8)
        /// Reported whether asked for or not: the other end is gone.
        public static let hungUp = Interest(rawValue: 0x10)
    }

    public struct Event: Sendable {
        public var token: UInt64
        public var readiness: Interest
    }

    public init() throws(Errno) {
        descriptor = OwnedDescriptor(adopting: try checked(clinux_epoll_create()))
    }

    public func add(_ watched: borrowing OwnedDescriptor, token: UInt64, _ interest: Interest = .readable) throws(Errno)
    {
        try checked(clinux_epoll_ctl(descriptor.number, 1, watched.number, interest.rawValue, token))
    }

    public func change(_ watched: borrowing OwnedDescriptor, token: UInt64, _ interest: Interest) throws(Errno) {
        try checked(clinux_epoll_ctl(descriptor.number, 3, watched.number, interest.rawValue, token))
    }

    /// Stops watching a descriptor. Closing it does that too, but only if no other descriptor keeps the same file open.
    public func remove(_ watched: borrowing OwnedDescriptor) throws(Errno) {
        try checked(clinux_epoll_ctl(descriptor.number, 2, watched.number, 0, 0))
    }

    /// Returns up to 64 events, or none after a timeout or a signal. A nil timeout waits forever.
    public func wait(timeoutMilliseconds: Int32?) throws(Errno) -> [Event] {
        let capacity = 64
        return try withUnsafeTemporaryAllocation(of: clinux_event.self, capacity: capacity) { buffer throws(Errno) in
            let count = clinux_epoll_wait(
                descriptor.number, buffer.baseAddress, Int32(capacity), timeoutMilliseconds ?? -1)
            if count == -1 {
                if Errno.current == .interrupted { return [] }
                throw Errno.current
            }
            return (0..<Int(count)).map {
                Event(token: buffer[$0].token, readiness: Interest(rawValue: buffer[$0].events))
            }
        }
    }
}

/// Delivers signals through a descriptor (signalfd(2)) instead of a handler.
public struct SignalQueue: ~Copyable {
    public let descriptor: OwnedDescriptor

    /// Blocks the signals for the calling thread; they arrive here instead.
    public init(_ signals: [Int32]) throws(Errno) {
        descriptor = OwnedDescriptor(adopting: try checked(clinux_signalfd(signals, signals.count)))
    }

    /// The next pending signal; nil if there is none.
    public func next() throws(Errno) -> Int32? {
        let signal = try checked(clinux_signalfd_read(descriptor.number))
        return signal == 0 ? nil : signal
    }
}

/// An eventfd with which any thread can wake the one that polls it.
public struct WakeUp: ~Copyable, Sendable {
    public let descriptor: OwnedDescriptor

    public init() throws(Errno) {
        descriptor = OwnedDescriptor(adopting: try checked(clinux_eventfd(0, O_NONBLOCK)))
    }

    public func signal() {
        var one: UInt64 = 1
        // A full counter means that the wake-up is pending already.
        _ = write(descriptor.number, &one, 8)
    }

    public func clear() {
        var count: UInt64 = 0
        _ = read(descriptor.number, &count, 8)
    }
}

/// A counting semaphore: each signal releases one waiting thread.
public struct Semaphore: ~Copyable, Sendable {
    private let descriptor: OwnedDescriptor

    public init() throws(Errno) {
        let semaphore: Int32 = 1
        descriptor = OwnedDescriptor(adopting: try checked(clinux_eventfd(0, semaphore)))
    }

    public func signal() {
        var one: UInt64 = 1
        _ = write(descriptor.number, &one, 8)
    }

    public func wait() throws(Errno) {
        var one: UInt64 = 0
        _ = try retrying { read(descriptor.number, &one, 8) }
    }
}
