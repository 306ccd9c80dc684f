import Testing

extension Command.Result {
    /// Fails the test if the command failed.
    func succeed(sourceLocation: SourceLocation = #_sourceLocation) {
        #expect(status == 0, "\(errors)", sourceLocation: sourceLocation)
    }
}
