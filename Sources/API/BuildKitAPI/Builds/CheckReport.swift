import DockerSchema
import Dockerfile
import Primitives

/// The lint results for a Dockerfile, in the format that clients show for `--check`.
struct CheckReport: Codable, Hashable {
    struct Position: Codable, Hashable {
        var line: Int
        var character: Int
    }

    struct Range: Codable, Hashable {
        var start: Position
        var end: Position

        init(_ place: SourcePlace) {
            start = Position(line: place.line, character: place.column - 1)
            end = start
        }
    }

    struct Location: Codable, Hashable {
        var sourceIndex = 0
        var ranges: [Range]
    }

    struct Warning: Codable, Hashable {
        var ruleName: String
        var detail: String
        var location: Location

        init(_ warning: DockerfileWarning) {
            ruleName = warning.check
            detail = warning.message
            location = Location(ranges: [Range(warning.place)])
        }
    }

    struct Source: Codable, Hashable {
        var filename: String
        var language = "Dockerfile"
        /// The Dockerfile's content in base64.
        var data: String
    }

    /// An error that prevents building the Dockerfile.
    struct BuildError: Codable, Hashable {
        var message: String
        var location: Location
    }

    /// The `requestid` with which clients ask for this report.
    static let request = "frontend.lint"

    var warnings: [Warning] = []
    var sources: [Source]
    var buildError: BuildError?

    /// - Parameters:
    ///   - text: content of the Dockerfile.
    ///   - environments: the variables of images, as for ``BuildPlan/warnings(_:environments:)``.
    init(
        _ text: String, name: String, _ options: BuildOptions, _ platform: BuildPlatform,
        environments: [String: [String]] = [:]
    ) {
        sources = [Source(filename: name, data: DockerJSON.base64(Array(text.utf8)))]
        do throws(DockerfileError) {
            let file = try ParsedDockerfile(text, name: name, checks: options.checks)
            warnings = file.warnings.map(Warning.init)
            let plan = try BuildPlan(file, options, platform: platform)
            warnings = plan.warnings.map(Warning.init)
            warnings = try plan.warnings(options, environments: environments).map(Warning.init)
        } catch {
            buildError = BuildError(message: error.message, location: Location(ranges: [Range(error.place)]))
        }
    }

    /// Plain text, for clients that do not understand this JSON format.
    private var text: String {
        let lines = warnings.map { warning in
            "WARNING: \(warning.ruleName): \(warning.detail) (line \(warning.location.ranges[0].start.line))\n"
        }
        return lines.joined() + (buildError.map { $0.message + "\n" } ?? "")
    }

    /// The report under the keys that clients expect.
    func metadata() throws -> [String: [UInt8]] {
        [
            "result.json": try DockerJSON.encode(self), "result.txt": Array(text.utf8), "version": Array("1.0.0".utf8),
            "result.statuscode": Array((warnings.isEmpty && buildError == nil ? "0" : "1").utf8),
        ]
    }
}
