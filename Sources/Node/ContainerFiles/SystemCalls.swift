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
        let copy = try open([CChar(UInt8(ascii: ".")), 0], O_RDONLY | O_DIRECTORY)
        let copied = copy.release()
        guard let stream = fdopendir(copied) else {
            let error = Errno.current
            Glibc.close(copied)
            throw error
        }
        defer { closedir(stream) }
        var names: [[UInt8]] = []
        while true {
            errno = 0
            guard let entry = readdir(stream) else {
                if errno != 0 { throw Errno.current }
                break
            }
            let name = withUnsafeBytes(of: &entry.pointee.d_name) { bytes in Array(bytes.prefix { $0 != 0 }) }
            if name != Array(".".utf8) && name != Array("..".utf8) { names.append(name) }
        }
        return names.sorted { $0.lexicographicallyPrecedes($1) }
    }
}
