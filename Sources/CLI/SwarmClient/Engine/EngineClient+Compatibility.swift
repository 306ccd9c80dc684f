extension EngineClient {
    /// Wraps a request to an endpoint that older daemons lack, and turns their 404 into a clear error.
    package func newer<Value>(_ request: () async throws -> Value) async throws -> Value {
        do {
            return try await request()
        } catch var failure as CommandFailure where failure.isUnknownRoute {
            failure.message = "the daemon at \(address) is too old for this command: upgrade it"
            throw failure
        }
    }
}
