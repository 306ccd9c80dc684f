import Glibc

/// An error number of the kernel.
public struct Errno: Error, Hashable, Sendable, CustomStringConvertible {
    public var rawValue: Int32

    public init(_ rawValue: Int32) {
        self.rawValue = rawValue
    }

    /// The calling thread's `errno`: read it before anything else is called.
    public static var current: Errno { Errno(errno) }

    public static let operationNotPermitted = Errno(EPERM)
    public static let noSuchFile = Errno(ENOENT)
    public static let noSuchProcess = Errno(ESRCH)
    public static let interrupted = Errno(EINTR)
    public static let inputOutput = Errno(EIO)
    public static let tryAgain = Errno(EAGAIN)
    public static let accessDenied = Errno(EACCES)
    public static let busy = Errno(EBUSY)
    public static let exists = Errno(EEXIST)
    public static let notDirectory = Errno(ENOTDIR)
    public static let isDirectory = Errno(EISDIR)
    public static let invalidArgument = Errno(EINVAL)
    public static let fileTooLarge = Errno(EFBIG)
    public static let noSpace = Errno(ENOSPC)
    public static let readOnlyFileSystem = Errno(EROFS)
    public static let brokenPipe = Errno(EPIPE)
    public static let notSupported = Errno(EOPNOTSUPP)
    public static let notEmpty = Errno(ENOTEMPTY)
    public static let tooManyLinks = Errno(ELOOP)
    public static let nameTooLong = Errno(ENAMETOOLONG)
    public static let messageTooLong = Errno(EMSGSIZE)
    public static let connectionRefused = Errno(ECONNREFUSED)
    public static let noDevice = Errno(ENODEV)
    public static let timedOut = Errno(ETIMEDOUT)
    public static let addressInUse = Errno(EADDRINUSE)

    /// Whether the process or machine has run out of descriptors or memory, so the request itself is not at fault.
    public var isShortage: Bool { [EMFILE, ENFILE, ENOMEM, ENOBUFS].contains(rawValue) }

    /// The strerror text with a lowercase first letter, as Go's tools print it: `no such file or directory`.
    public var description: String {
        guard let text = strerror(rawValue) else { return "error \(rawValue)" }
        let words = String(cString: text)
        return words.prefix(1).lowercased() + words.dropFirst()
    }
}

/// Retries on EINTR, and throws `errno` for any other result of -1.
@inline(__always)
func retrying<Result: SignedInteger>(_ call: () -> Result) throws(Errno) -> Result {
    while true {
        let result = call()
        if result != -1 { return result }
        let error = Errno.current
        if error != .interrupted { throw error }
    }
}

/// Throws `errno` for a result of -1, without retrying.
@inline(__always)
@discardableResult
package func checked<Result: SignedInteger>(_ result: Result) throws(Errno) -> Result {
    if result == -1 { throw Errno.current }
    return result
}
