import Compose

extension InputFile {
    /// Reads a file that need not exist; nil if it cannot be read.
    ///
    /// - Throws: ``CommandFailure`` if it exceeds the limit.
    package static func bytesIfReadable(_ path: String, limit: Int) throws -> [UInt8]? {
        do {
            return try bytes(path, limit: limit)
        } catch {
            guard case .isLarger = error else { return nil }
            throw CommandFailure("cannot read \(path): \(error)")
        }
    }
}
