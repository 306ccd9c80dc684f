import Primitives

/// A whiteout in a layer's archive, recognized by its name (OCI image spec, "Whiteouts").
enum Whiteout {
    /// Hides all content of the containing directory in lower layers.
    case folder
    /// Hides this name in lower layers.
    case name([UInt8])
    /// AUFS metadata, which is ignored.
    case other

    private static let prefix = Array(".wh.".utf8)
    private static let opaque = Array(".wh..wh..opq".utf8)
    private static let reserved = Array(".wh..wh.".utf8)

    /// Nil for an ordinary name.
    init?(_ name: [UInt8]) throws(Failure) {
        guard name.starts(with: Self.prefix) else { return nil }
        if name == Self.opaque {
            self = .folder
        } else if name.starts(with: Self.reserved) {
            self = .other
        } else {
            let hidden = Array(name.dropFirst(Self.prefix.count))
            guard !hidden.isEmpty, hidden != Array(".".utf8), hidden != Array("..".utf8) else {
                throw Failure(.invalidArgument, "\(TreeWriter.name(name)): a whiteout of nothing")
            }
            self = .name(hidden)
        }
    }
}
