import CZlib
import Primitives

/// Decompresses gzip (RFC 1952) piece by piece, with zlib.
package final class GzipStream {
    private static let pieceBytes: Int = 128 << 10
    /// Added to the window's size in bits, it makes zlib expect the header of gzip.
    private static let gzipFlag: Int32 = 16

    private let source: () throws -> [UInt8]?
    /// zlib keeps the address of this value.
    private let stream: UnsafeMutablePointer<z_stream> = .allocate(capacity: 1)
    private var input: ArraySlice<UInt8> = []
    private var hasMemberEnded: Bool = false

    /// - Parameter source: returns the next compressed piece, or nil at the end.
    package init(_ source: @escaping () throws -> [UInt8]?) throws {
        self.source = source
        stream.initialize(to: z_stream())
        let status: Int32 = inflateInit2_(
            stream, MAX_WBITS + Self.gzipFlag, ZLIB_VERSION, Int32(MemoryLayout<z_stream>.size))
        guard status == Z_OK else { throw Failure(.internal, "zlib cannot start: error \(status)") }
    }

    deinit {
        inflateEnd(stream)
        stream.deallocate()
    }

    package static func isGzip(_ bytes: [UInt8]) -> Bool { bytes.starts(with: [0x1f, 0x8b]) }

    /// The next decompressed piece; nil at the end.
    ///
    /// - Throws: ``Failure`` with code `dataLoss` for data that is not gzip, damaged or cut off; any error of the source.
    package func next() throws -> [UInt8]? {
        while true {
            // Zeros may follow a member, as on tapes. A further member continues the same content.
            if hasMemberEnded { input = input.drop { $0 == 0 } }
            if input.isEmpty {
                guard let piece = try source() else { break }
                input = piece[...]
                continue
            }
            if hasMemberEnded { inflateReset(stream) }
            let output: [UInt8] = try inflatePiece()
            if !output.isEmpty { return output }
        }
        guard hasMemberEnded else { throw Self.damage }
        return nil
    }

    private func inflatePiece() throws -> [UInt8] {
        var status: Int32 = Z_OK
        let output: [UInt8] = Array(unsafeUninitializedCapacity: Self.pieceBytes) { output, count in
            input.withUnsafeBufferPointer { bytes in
                stream.pointee.next_in = UnsafeMutablePointer(mutating: bytes.baseAddress)
                stream.pointee.avail_in = UInt32(bytes.count)
                stream.pointee.next_out = output.baseAddress
                stream.pointee.avail_out = UInt32(Self.pieceBytes)
                status = inflate(stream, Z_NO_FLUSH)
            }
            count = Self.pieceBytes - Int(stream.pointee.avail_out)
        }
        guard status == Z_OK || status == Z_STREAM_END else { throw Self.damage }
        input = input.suffix(Int(stream.pointee.avail_in))
        hasMemberEnded = status == Z_STREAM_END
        return output
    }

    private static var damage: Failure { Failure(.dataLoss, "the compressed data is damaged or cut off") }
}
