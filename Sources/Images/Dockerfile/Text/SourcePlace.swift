import Primitives

/// A position in a file. Line and column start at 1.
public struct SourcePlace: Hashable, Comparable, Sendable {
    public var line: Int
    public var column: Int

    public init(line: Int, column: Int) {
        self.line = line
        self.column = column
    }

    public static func < (a: Self, b: Self) -> Bool { (a.line, a.column) < (b.line, b.column) }
}

/// An error in a Dockerfile, with its position.
public struct DockerfileError: Error, Hashable, Sendable, CustomStringConvertible {
    public var file: String
    public var place: SourcePlace
    public var message: String

    /// - Parameter file: may be left empty for a caller to set with ``named(_:)``.
    public init(_ message: String, at place: SourcePlace, file: String = "") {
        self.message = message.shortened(toScalars: DockerfileLimits.messageScalars)
        self.place = place
        self.file = file
    }

    public var description: String {
        "\(file.isEmpty ? "Dockerfile" : file):\(place.line):\(place.column): \(message)"
    }

    public func named(_ file: String) -> DockerfileError {
        var error = self
        error.file = file
        return error
    }
}

/// Text from the file that may contain variables, with its position.
public struct Word: Hashable, Sendable {
    public var text: String
    public var place: SourcePlace

    public init(_ text: String, at place: SourcePlace) {
        self.text = text
        self.place = place
    }
}
