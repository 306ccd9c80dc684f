import Glibc
import LinuxSystem
import Primitives
import Testing

/// The test's end of a program's stream. Reading does not block a Swift concurrency thread.
struct ByteStream {
    let descriptor: SharedDescriptor

    init(_ descriptor: SharedDescriptor?) throws {
        self.descriptor = try #require(descriptor)
        try self.descriptor.descriptor.setNonBlocking()
    }

    /// Reads until EOF, or until `text` appears.
    func read(until text: String? = nil, within limit: Duration = .seconds(60)) async throws -> [UInt8] {
        let wanted = text.map { Array($0.utf8) }
        let deadline = Clock.now + limit
        var all: [UInt8] = []
        while true {
            do throws(Errno) {
                let bytes = try descriptor.descriptor.read(upTo: 64 << 10)
                if bytes.isEmpty { return all }
                all += bytes
                if let wanted, all.firstRange(of: wanted) != nil { return all }
            } catch {
                // A terminal reports EOF as EIO.
                if error == .inputOutput { return all }
                try #require(error == .tryAgain)
                try #require(Clock.now < deadline, "no end after \(String(decoding: all.suffix(200), as: UTF8.self))")
                try await Task.sleep(for: .milliseconds(2))
            }
        }
    }

    func text(until end: String? = nil) async throws -> String {
        String(decoding: try await read(until: end), as: UTF8.self)
    }

    func write(_ bytes: [UInt8]) async throws {
        var rest = bytes[...]
        while !rest.isEmpty {
            do throws(Errno) {
                rest = rest.dropFirst(try descriptor.descriptor.write(someOf: rest.prefix(64 << 10)))
            } catch {
                try #require(error == .tryAgain)
                try await Task.sleep(for: .milliseconds(2))
            }
        }
    }

    /// Closes the write side only.
    func endWriting() { shutdown(descriptor.descriptor.number, Int32(SHUT_WR)) }

    /// Demultiplexes Docker's stream frames into standard output and standard error.
    static func streams(of frames: [UInt8]) throws -> (output: [UInt8], error: [UInt8]) {
        var streams: [UInt8: [UInt8]] = [:]
        var rest = frames[...]
        while !rest.isEmpty {
            let header = Array(rest.prefix(8))
            try #require(header.count == 8 && header[1...3] == [0, 0, 0])
            let length = header[4...].reduce(0) { $0 << 8 | Int($1) }
            try #require(rest.count >= 8 + length)
            streams[header[0], default: []] += rest.dropFirst(8).prefix(length)
            rest = rest.dropFirst(8 + length)
        }
        return (streams[1] ?? [], streams[2] ?? [])
    }
}
