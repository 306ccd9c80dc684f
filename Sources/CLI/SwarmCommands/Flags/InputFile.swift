import Compose
import Foundation
import LinuxSystem

/// Reads a file named on the command line. It may be a pipe, as in `-c <(envsubst <stack.yml)`. Reading ends at the
/// limit, so that a wrong or endless file costs little memory.
enum InputFile {
    static func bytes(_ path: String, limit: Int = CommandLimits.inputFileBytes) throws(UnreadableFile) -> [UInt8] {
        do throws(Errno) {
            return try File.read(path, maximumBytes: limit)
        } catch {
            switch error {
            case .noSuchFile: throw .isMissing
            case .isDirectory: throw .isFolder
            case .fileTooLarge: throw .isLarger(thanBytes: limit)
            default: throw .other("\(error)")
            }
        }
    }

    /// Reads a file, or standard input for `-`.
    static func bytes(orInput path: String, limit: Int) throws(UnreadableFile) -> [UInt8] {
        guard path == "-" else { return try bytes(path, limit: limit) }
        var bytes: [UInt8] = []
        while bytes.count <= limit {
            let piece: Data?
            do { piece = try FileHandle.standardInput.read(upToCount: limit + 1 - bytes.count) } catch {
                throw .other("\(error)")
            }
            guard let piece, !piece.isEmpty else { return bytes }
            bytes += piece
        }
        throw .isLarger(thanBytes: limit)
    }

    static func input(limit: Int) throws -> [UInt8] {
        do { return try bytes(orInput: "-", limit: limit) } catch {
            throw CommandFailure("cannot read standard input: \(error)")
        }
    }
}
