import Glibc
import LinuxSystem
import Primitives

/// A system call error with the path that it occurred on.
struct FileProblem: Error, CustomStringConvertible {
    var path: [UInt8]
    var error: Errno

    var description: String { "\(String(decoding: path, as: UTF8.self)): \(error)" }
}

func nullTerminated(_ name: some Collection<UInt8>) -> [CChar] { name.map { CChar(bitPattern: $0) } + [0] }

extension OwnedDescriptor {
    func status() throws(Errno) -> stat {
        var status = stat()
        try checked(fstat(number, &status))
        return status
    }

    /// The status of an entry in this directory, without following a symlink; nil if it does not exist.
    func status(of name: [CChar]) throws(Errno) -> stat? {
        var status = stat()
        if fstatat(number, name, &status, AT_SYMLINK_NOFOLLOW) == 0 { return status }
        let error = Errno.current
        if error == .noSuchFile { return nil }
        throw error
    }

    /// Opens an entry in this directory; fails on a symlink.
    func open(_ name: [CChar], _ flags: Int32, mode: mode_t = 0) throws(Errno) -> OwnedDescriptor {
        while true {
            let opened = openat(number, name, flags | O_NOFOLLOW | O_CLOEXEC, mode)
            if opened != -1 { return OwnedDescriptor(adopting: opened) }
            let error = Errno.current
            if error != .interrupted { throw error }
        }
    }

    /// Reads the target of a symlink in this directory.
    func link(_ name: [CChar]) throws(Errno) -> [UInt8] {
        var target = [UInt8](repeating: 0, count: ContainerFileLimits.pathBytes)
        let count = try checked(
            target.withUnsafeMutableBytes { bytes in
                bytes.withMemoryRebound(to: CChar.self) { text in
                    text.baseAddress.map { readlinkat(number, name, $0, text.count) } ?? -1
                }
            })
        return Array(target.prefix(count))
    }

    /// The names in this directory as raw bytes, sorted, without `.` and `..`.
    func names() throws(Errno) -> [[UInt8]] {
        try TreeCopy.names(in: number).map { $0.dropLast().map { UInt8(bitPattern: $0) } }
            .sorted { $0.lexicographicallyPrecedes($1) }
    }
}
