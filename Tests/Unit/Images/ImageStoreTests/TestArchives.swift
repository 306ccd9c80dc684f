import CArchive
import Glibc
import LinuxSystem

@testable import ImageStore

/// Writes ustar headers directly, so that tests can create archives that no tar program would.
struct TarWriter {
    private(set) var bytes: [UInt8] = []

    mutating func file(
        _ path: String, _ content: String = "", mode: Int = 0o644, uid: Int = 0, gid: Int = 0,
        pax: [(String, String)] = []
    ) {
        if !pax.isEmpty {
            let records = pax.map { Self.paxRecord($0.0, $0.1) }.joined()
            member("PaxHeaders/x", type: "x", content: Array(records.utf8), mode: 0o644)
        }
        member(path, type: "0", content: Array(content.utf8), mode: mode, uid: uid, gid: gid)
    }

    mutating func folder(_ path: String, mode: Int = 0o755, uid: Int = 0, gid: Int = 0) {
        member(path, type: "5", mode: mode, uid: uid, gid: gid)
    }

    mutating func symbolicLink(_ path: String, to target: String) { member(path, type: "2", link: target, mode: 0o777) }

    mutating func hardLink(_ path: String, to target: String) { member(path, type: "1", link: target, mode: 0o644) }

    mutating func device(_ path: String, major: Int, minor: Int) {
        member(path, type: "3", mode: 0o666, major: major, minor: minor)
    }

    /// The archive with its end-of-archive blocks.
    func finished() -> [UInt8] { bytes + [UInt8](repeating: 0, count: 1024) }

    mutating func member(
        _ path: String, type: Character, content: [UInt8] = [], link: String = "", mode: Int, uid: Int = 0,
        gid: Int = 0,
        major: Int = 0, minor: Int = 0, size: Int? = nil
    ) {
        var header = [UInt8](repeating: 0, count: 512)
        func put(_ text: String, at offset: Int, _ limit: Int) {
            for (index, byte) in text.utf8.prefix(limit).enumerated() { header[offset + index] = byte }
        }
        func octal(_ value: Int, _ digits: Int) -> String {
            let text = String(value, radix: 8)
            return String(repeating: "0", count: digits - text.count) + text
        }
        put(path, at: 0, 100)
        put(octal(mode, 7), at: 100, 7)
        put(octal(uid, 7), at: 108, 7)
        put(octal(gid, 7), at: 116, 7)
        put(octal(size ?? content.count, 11), at: 124, 11)
        put(octal(1_700_000_000, 11), at: 136, 11)
        put("        ", at: 148, 8)
        put(String(type), at: 156, 1)
        put(link, at: 157, 100)
        put("ustar\u{0}00", at: 257, 8)
        put(octal(major, 7), at: 329, 7)
        put(octal(minor, 7), at: 337, 7)
        put(octal(header.reduce(0) { $0 + Int($1) }, 6) + "\u{0} ", at: 148, 8)
        bytes += header + content
        bytes += [UInt8](repeating: 0, count: (512 - content.count % 512) % 512)
    }

    private static func paxRecord(_ name: String, _ value: String) -> String {
        let rest = " \(name)=\(value)\n"
        var length = rest.utf8.count + 1
        while String(length).utf8.count + rest.utf8.count != length { length += 1 }
        return "\(length)\(rest)"
    }
}

/// A directory that is removed when the test ends.
final class TemporaryFolder: Sendable {
    let path: String

    init() throws {
        var template = Array("/tmp/imagestore-test-XXXXXX".utf8CString)
        guard let made = mkdtemp(&template) else { throw FileError("mkdtemp", "/tmp") }
        path = String(cString: made)
    }

    deinit { try? Files.removeTree(path) }

    @discardableResult
    func write(_ bytes: [UInt8], to name: String) throws -> String {
        try Files.replace(name, in: path, with: bytes)
        return path + "/" + name
    }
}

/// The result of lstat(2), or nil on error.
func status(_ path: String) -> stat? {
    var result = stat()
    return lstat(path, &result) == 0 ? result : nil
}

func contents(_ path: String) throws -> String {
    String(decoding: try OpenFile(path, O_RDONLY).readAll(limit: 1 << 20, path: path), as: UTF8.self)
}

func xattr(_ path: String, _ name: String) -> String? {
    var buffer = [UInt8](repeating: 0, count: 256)
    let count = lgetxattr(path, name, &buffer, buffer.count)
    return count < 0 ? nil : String(decoding: buffer.prefix(count), as: UTF8.self)
}

let isRoot = geteuid() == 0

/// Runs a program to completion and returns its exit status.
@discardableResult
func run(_ program: String, _ arguments: [String], output: String = "/dev/null") throws -> Int32 {
    try ChildProcess.wait(start(program, arguments, output: output)).exitCode
}

/// Starts a program; the caller must stop and reap it.
func start(_ program: String, _ arguments: [String], output: String) throws -> pid_t {
    let file = try File.open(output, O_WRONLY | O_CREAT | O_APPEND, mode: 0o600)
    return try ChildProcess.spawn(command: [program] + arguments, descriptors: [0, file.number, file.number])
}

/// An archive as `docker save` writes it, of one image with these layers, lowest first.
func savedImage(_ name: String, layers: [[UInt8]], architecture: String = ImagePlatform.host.architecture) -> [UInt8] {
    let ids = layers.map { "\"\(ContentDigest(hashing: $0))\"" }.joined(separator: ",")
    var tar = TarWriter()
    tar.file(
        "config.json",
        #"{"architecture":"\#(architecture)","os":"linux","rootfs":{"type":"layers","diff_ids":[\#(ids)]}}"#)
    for (number, layer) in layers.enumerated() {
        tar.member("\(number).tar", type: "0", content: layer, mode: 0o644)
    }
    let files = layers.indices.map { "\"\($0).tar\"" }.joined(separator: ",")
    tar.file("manifest.json", #"[{"Config":"config.json","RepoTags":["\#(name)"],"Layers":[\#(files)]}]"#)
    return tar.finished()
}
