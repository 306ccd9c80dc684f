import CLinux
import Glibc

/// Notifications to the service manager (sd_notify(3)).
public enum ServiceNotice {
    /// Reports readiness. Does nothing without `NOTIFY_SOCKET`.
    public static func ready() { send("READY=1") }

    private static func send(_ text: String) {
        guard let path = getenv("NOTIFY_SOCKET").map({ String(cString: $0) }) else { return }
        // Ignore failures: the service manager only waits longer, and the service itself is fine.
        try? send(text, to: path)
    }

    /// - Parameter path: a datagram socket; a leading `@` selects the abstract namespace (unix(7)).
    static func send(_ text: String, to path: String) throws(Errno) {
        let type = Int32(SOCK_DGRAM.rawValue)
        let number =
            path.first == "@"
            ? clinux_unix_connect_abstract(String(path.dropFirst()), type) : clinux_unix_connect(path, type)
        let socket = OwnedDescriptor(adopting: try checked(number))
        try socket.write(all: Array(text.utf8))
    }
}
