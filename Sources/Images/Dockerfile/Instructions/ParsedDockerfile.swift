/// A Dockerfile's instructions, each validated individually.
public struct ParsedDockerfile: Hashable, Sendable {
    /// The file name used in messages.
    public let name: String
    public let directives: ParserDirectives
    public let instructions: [Instruction]
    public let warnings: [DockerfileWarning]
    /// The file's lines, for excerpts in error messages.
    private let lines: [String]

    /// - Parameter wanted: overrides the `# check=` directive, such as `skip=all`.
    /// - Throws: ``DockerfileError`` with file, line and column.
    public init(_ text: String, name: String = "Dockerfile", checks wanted: String? = nil) throws(DockerfileError) {
        self.name = name
        do throws(DockerfileError) {
            guard text.utf8.count <= DockerfileLimits.fileBytes else {
                throw DockerfileError(
                    "the file has more than \(DockerfileLimits.fileBytes) bytes", at: SourcePlace(line: 1, column: 1))
            }
            guard !text.isEmpty else {
                throw DockerfileError("the Dockerfile cannot be empty", at: SourcePlace(line: 1, column: 1))
            }
            // Standard input may hold an archive in an unrecognized format.
            guard !text.utf8.contains(0) else {
                throw DockerfileError(
                    "this is no Dockerfile: it has NUL characters, as UTF-16 and archives have",
                    at: SourcePlace(line: 1, column: 1))
            }
            var file = try DockerfileLineReader(text, checks: wanted)
            var checks = Checks()
            var instructions: [Instruction] = []
            while let reading = try ParsedDockerfile.next(&file) {
                let instruction = try reading.instruction(lastLine: file.lastLine)
                checks.look(at: instruction, reading)
                instructions.append(instruction)
                guard instructions.count <= DockerfileLimits.instructions else {
                    throw DockerfileError(
                        "the file has more than \(DockerfileLimits.instructions) instructions", at: instruction.place)
                }
            }
            guard !instructions.isEmpty else {
                throw DockerfileError("the file has no instructions", at: SourcePlace(line: 1, column: 1))
            }
            directives = file.directives
            self.instructions = instructions
            lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
            checks.look(atEmptyContinuations: file.emptyContinuations)
            warnings = checks.finish(instructions, file.directives)
        } catch { throw error.named(name) }
        if directives.failsOnWarnings, let first = warnings.first { throw first.asError.named(name) }
    }

    private static func next(_ file: inout DockerfileLineReader) throws(DockerfileError) -> InstructionParser? {
        guard let (line, _) = file.line() else { return nil }
        var reading = InstructionParser(line, escape: file.directives.escape)
        var heredocs = reading.announcedHeredocs()
        for index in heredocs.indices {
            heredocs[index].content = try file.content(of: heredocs[index], at: reading.keyword.place)
        }
        reading.take(heredocs)
        return reading
    }

    /// Parses an ONBUILD trigger of a base image.
    public static func trigger(_ text: String, of image: String, at place: SourcePlace) throws(DockerfileError)
        -> Instruction
    {
        var file = try DockerfileLineReader(text, known: ParserDirectives())
        do throws(DockerfileError) {
            guard let reading = try next(&file) else { throw DockerfileError("it is empty", at: place) }
            var instruction = try reading.instruction(lastLine: place.line)
            instruction.place = place
            return instruction
        } catch { throw DockerfileError("ONBUILD of \(image): \(text): \(error.message)", at: place) }
    }

    /// The lines of an instruction with line numbers, such as `   7 | RUN make`.
    public func excerpt(_ instruction: Instruction) -> String {
        let first = instruction.place.line
        let last = min(max(instruction.lastLine, first), first + 9, lines.count)
        guard first <= last else { return "" }
        return (first...last).map { number in
            let text = String(number)
            return String(repeating: " ", count: max(0, 4 - text.count)) + text + " | " + lines[number - 1]
        }.joined(separator: "\n")
    }
}
