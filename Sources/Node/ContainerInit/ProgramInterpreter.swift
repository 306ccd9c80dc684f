import Glibc
import LinuxSystem

/// Finds a program's interpreter: a script's shebang, or the loader of a dynamically linked program.
///
/// If the interpreter is missing, exec fails with "no such file or directory" although the program exists.
enum ProgramInterpreter {
    /// Explains an ENOENT that a missing interpreter caused; nil if that is not the cause.
    static func absence(for program: String) -> String? {
        guard let file = try? File.open(program, O_RDONLY | O_NONBLOCK),
            let head = try? file.read(upTo: SupervisorLimits.programHeadBytes), let interpreter = path(in: head),
            !File.exists(interpreter)
        else { return nil }
        if interpreter.hasSuffix("\r") {
            return "its first line ends as on Windows, so that \(interpreter.dropLast()) is not found: save it with "
                + "the line ends of Unix"
        }
        return "it is run by \(interpreter), which is not there"
    }

    /// Nil if the program's first bytes name no interpreter, or an unprintable one.
    static func path(in head: [UInt8]) -> String? {
        let name = head.starts(with: Array("#!".utf8)) ? ofScript(head) : ofLoader(head)
        guard let name, let last = name.last, name.dropLast().allSatisfy(isShown),
            isShown(last) || last == UInt8(ascii: "\r")
        else { return nil }
        return String(decoding: name, as: UTF8.self)
    }

    private static func isShown(_ byte: UInt8) -> Bool { byte > 0x20 && byte != 0x7f }

    /// Parses the shebang as the kernel does: up to the first space.
    private static func ofScript(_ head: [UInt8]) -> ArraySlice<UInt8> {
        func isSpace(_ byte: UInt8) -> Bool { byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t") }
        let line = head.dropFirst(2).prefix { $0 != UInt8(ascii: "\n") }
        return line.drop(while: isSpace).prefix { !isSpace($0) }
    }

    /// PT_INTERP
    private static let loaderSegment = 3

    /// The loader of a little-endian ELF program.
    private static func ofLoader(_ head: [UInt8]) -> ArraySlice<UInt8>? {
        guard head.count > 5, head.starts(with: [0x7f] + Array("ELF".utf8)), head[5] == 1 else { return nil }
        let isLong = head[4] == 2
        func number(at place: Int, _ bytes: Int) -> Int? {
            guard place <= head.count - bytes else { return nil }
            return Int(exactly: head[place..<place + bytes].reversed().reduce(UInt64(0)) { $0 << 8 | UInt64($1) })
        }
        guard let table = number(at: isLong ? 32 : 28, isLong ? 8 : 4), table < head.count,
            let width = number(at: isLong ? 54 : 42, 2), let count = number(at: isLong ? 56 : 44, 2)
        else { return nil }
        for entry in 0..<count {
            let place = table + entry * width
            guard let kind = number(at: place, 4) else { return nil }
            if kind != loaderSegment { continue }
            guard let start = number(at: place + (isLong ? 8 : 4), isLong ? 8 : 4), start < head.count,
                let length = number(at: place + (isLong ? 32 : 16), isLong ? 8 : 4), length <= head.count - start
            else { return nil }
            return head[start..<start + length].prefix { $0 != 0 }
        }
        return nil
    }
}
