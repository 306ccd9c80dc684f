import Glibc

/// An inotify(7) descriptor that becomes readable when a file is opened.
public final class FileWatch: Sendable {
    public let descriptor: OwnedDescriptor

    public init(openingOf path: String) throws(Errno) {
        descriptor = OwnedDescriptor(adopting: try checked(inotify_init1(Int32(IN_CLOEXEC) | Int32(IN_NONBLOCK))))
        try checked(inotify_add_watch(descriptor.number, path, UInt32(IN_OPEN)))
    }
}
