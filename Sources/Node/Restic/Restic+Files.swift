/// Single files and folders of a snapshot.
extension Restic {
    public typealias Sink = @Sendable ([UInt8]) throws -> Void

    /// The path in a snapshot of these names below a volume's top.
    public static func path(of names: [String]) -> String { "/" + ([dataFolder] + names).joined(separator: "/") }

    /// Prints a JSON line for the snapshot, one for the path, and one for each entry directly in it.
    public func list(_ names: [String], in snapshot: String, to sink: @escaping Sink) async throws {
        try await stream(["ls", "--json", "--no-lock", "--", snapshot, Restic.path(of: names)], to: sink)
    }

    /// Prints a file's content, or the content of a folder as a tar archive.
    public func dump(_ names: [String], in snapshot: String, to sink: @escaping Sink) async throws {
        try await stream(["dump", "--no-lock", "--", snapshot, Restic.path(of: names)], to: sink)
    }

    private func stream(_ arguments: [String], to sink: @escaping Sink) async throws {
        try await run(arguments) { process in
            process.sink = sink
            process.isBackground = false
        }
    }
}
