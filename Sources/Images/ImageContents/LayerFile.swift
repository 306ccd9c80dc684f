/// An entry of a layer.
public struct LayerFile: Hashable, Sendable {
    public enum Kind: Hashable, Sendable {
        case file, folder, device, pipe
        case link(target: PrintableText)
        /// Another name of a file of the same layer.
        case hardLink(target: PrintableText)
        /// A whiteout, which hides this path in lower layers.
        case removal
        /// An opaque directory, which hides the directory's content in lower layers.
        case emptying
    }

    /// Without leading or trailing slash; empty for the root.
    public var path: PrintableText
    public var kind: Kind
    /// Permissions.
    public var mode: UInt32
    public var owner: UInt32
    public var group: UInt32
    /// Content size; zero for entries without content.
    public var sizeBytes: Int64

    public init(
        path: PrintableText, kind: Kind, mode: UInt32 = 0o644, owner: UInt32 = 0, group: UInt32 = 0,
        sizeBytes: Int64 = 0
    ) {
        self.path = path
        self.kind = kind
        self.mode = mode
        self.owner = owner
        self.group = group
        self.sizeBytes = sizeBytes
    }

    /// The mode as `ls -l` shows it: `-rwxr-xr-x`.
    var permissions: String {
        let letter: Character =
            switch kind {
            case .folder, .emptying: "d"
            case .link: "l"
            case .device: "c"
            case .pipe: "p"
            case .file, .hardLink, .removal: "-"
            }
        var text = String(letter)
        for (shift, special, name) in [(6, UInt32(0o4000), "s"), (3, 0o2000, "s"), (0, 0o1000, "t")] {
            let bits = mode >> UInt32(shift)
            text += bits & 4 == 0 ? "-" : "r"
            text += bits & 2 == 0 ? "-" : "w"
            switch (mode & special != 0, bits & 1 != 0) {
            case (true, true): text += name
            case (true, false): text += name.uppercased()
            case (false, let runs): text += runs ? "x" : "-"
            }
        }
        return text
    }
}
