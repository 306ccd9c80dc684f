public import Primitives

/// The platform of an image, in OCI names. An empty field matches anything.
public struct Platform: Hashable, Sendable {
    /// `amd64`.
    public var architecture: String
    /// `linux`.
    public var os: String

    public init(architecture: String = "", os: String = "") {
        self.architecture = architecture
        self.os = os
    }

    /// Whether the node can run images of this platform. 64-bit processors also run 32-bit programs.
    public func runs(on node: NodeDescription) -> Bool {
        let own = Platform.goName(ofArchitecture: node.architecture)
        let isRun =
            switch Platform.goName(ofArchitecture: architecture) {
            case "", own: true
            case "386": ["amd64", "i386", "i686"].contains(own)
            case "arm": own.hasPrefix("arm")
            default: false
            }
        return isRun && (os.isEmpty || os.lowercased() == node.os.lowercased())
    }

    /// Normalizes to the name that images use. Nodes report the kernel's name, and users write either.
    public static func goName(ofArchitecture name: String) -> String {
        switch name.lowercased() {
        case "x86_64", "x86-64": "amd64"
        case "aarch64": "arm64"
        default: name.lowercased()
        }
    }
}

extension Platform: StructMessage {
    public static let blank = Platform()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "architecture", &architecture)
        try coder.field(2, "os", &os)
    }
}
