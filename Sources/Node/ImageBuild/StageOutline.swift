import ContainerFiles
import Dockerfile
import ImageStore

/// A description of a stage, derived from the Dockerfile and the contexts before anything is built.
struct StageOutline: Sendable {
    /// The starting point of the stage.
    enum Base: Sendable {
        /// The layers of an image; empty for `scratch`.
        case layers([StoredLayer])
        /// An earlier stage, by number.
        case stage(Int)
    }

    /// One instruction.
    struct Part: Sendable {
        var step: Step
        /// `[build 2/5] RUN make`; empty if the step changes no files.
        var title = ""
        /// Nil if the inputs are known only after running the step, as for a download.
        var recipe: StepRecipe?
        /// The stages that the step takes files from, in the recipe's order.
        var stages: [Int] = []
        /// Digest of the recipe, using the definitions of `stages` instead of their results; nil if it cannot be known
        /// in advance.
        var definition: ContentDigest?
        /// The files copied from a context.
        var files: FileSelection?
    }

    var base = Base.layers([])
    var parts: [Part] = []
    /// The image configuration, without layers.
    var config = ImageConfig()
    /// `NAME=value`, including ARGs. Stages based on this one inherit them.
    var variables: [String] = []
    /// Digest of all inputs of the stage; nil if they cannot be known before it is built.
    var definition: ContentDigest?

    /// The stages that this one depends on directly.
    var takes: Set<Int> {
        var numbers = Set(parts.flatMap(\.stages))
        if case .stage(let number) = base { numbers.insert(number) }
        return numbers
    }
}

extension StepRecipe {
    /// The recipe of a copy, without its sources.
    init(copying copy: CopyStep) {
        self.init("copy")
        add("to", [copy.destination, copy.endsInFolder ? "folder" : "", copy.owner ?? "", copy.mode?.text ?? ""])
        // With `--parents`, even a single file is copied into a directory.
        if copy.keepsParents { add("parents", "") }
        if copy.unpacksFiles || copy.unpacksDownloads { add("unpacks", "") }
        // A commit or checksum identifies the source, but not which of its files are copied.
        if copy.paths.count < copy.sources.count, !copy.excludes.isEmpty { add("leaves out", copy.excludes) }
    }
}

extension CopyStep {
    var paths: [String] { sources.compactMap { if case .path(let path) = $0 { path } else { nil } } }

    /// The files to select from the source tree; nil if no source is a path.
    func choices(at place: SourcePlace) throws(DockerfileError) -> [FileChoice]? {
        let excludes = try IgnoreRules(patterns: excludes, at: place)
        let choices = paths.map { FileChoice(path: $0, keepsParents: keepsParents, excludes: excludes) }
        return choices.isEmpty ? nil : choices
    }

    /// The Git commit, if `--checksum` gives the full hash.
    var commit: String? { checksum.flatMap { $0.utf8.count == 40 ? $0 : nil } }
}
