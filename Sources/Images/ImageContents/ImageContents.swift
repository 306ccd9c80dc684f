public import Primitives

/// An image's layers, and the files that each one adds, changes and removes.
public struct ImageContents: Sendable {
    public struct Layer: Hashable, Sendable {
        public var digest: PrintableText
        /// The instruction that created the layer, as the user wrote it.
        public var command: PrintableText
        /// Total size of the layer's files.
        public var sizeBytes: Int64
    }

    public private(set) var id: PrintableText = ""
    public private(set) var names: [PrintableText] = []
    /// The lowest first.
    public private(set) var layers: [Layer] = []
    private(set) var tree = FileTree()
    /// The files of the current layer, which may be incomplete.
    private var files: [LayerFile] = []
    private var fileCount = 0
    public private(set) var isComplete = false

    public init() {}

    /// Consumes the next line of the listing.
    ///
    /// - Throws: ``Failure`` for lines in an invalid order, or for too many files.
    public mutating func add(_ line: ContentLine) throws(Failure) {
        guard !isComplete else { throw Failure(.dataLoss, "something follows the end of the image's files") }
        switch line {
        case .image(let id, let names): (self.id, self.names) = (id, names)
        case .layer(let digest, let command):
            endLayer()
            layers.append(Layer(digest: digest, command: ImageContents.shortened(command), sizeBytes: 0))
        case .file(let file):
            guard !layers.isEmpty else { throw Failure(.dataLoss, "a file of the image is in no layer") }
            fileCount += 1
            guard fileCount <= ImageContentsLimits.files else {
                throw Failure(.resourceExhausted, "the image has more than \(ImageContentsLimits.files) files")
            }
            files.append(file)
        case .end:
            endLayer()
            isComplete = true
        }
    }

    private mutating func endLayer() {
        guard !layers.isEmpty else { return }
        layers[layers.count - 1].sizeBytes = files.reduce(0) { $0.saturatingAdd($1.sizeBytes) }
        tree.add(files)
        files = []
    }

    /// Strips the shell prefix that builders record before each command.
    private static func shortened(_ command: PrintableText) -> PrintableText {
        var text = command.text[...]
        if text.hasPrefix("/bin/sh -c #(nop) ") {
            text = text.dropFirst("/bin/sh -c #(nop) ".count)
        } else if text.hasPrefix("/bin/sh -c ") {
            text = "RUN " + text.dropFirst("/bin/sh -c ".count)
        }
        return PrintableText(escaped: String(text.drop { $0 == " " }))
    }
}
