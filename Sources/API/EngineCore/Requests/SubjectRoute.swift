package import HTTPTypes
package import HummingbirdCore

/// The operations on one subject. Each type holds both their paths and their handlers, so that a new operation touches
/// one file.
package protocol SubjectRoute: Sendable {
    /// The part of the API that answers.
    associatedtype API: EnginePart

    /// nil if the request matches none of the operations.
    ///
    /// - Parameter path: decoded segments, the subject's name first.
    init?(_ method: HTTPRequest.Method, _ path: [String])

    func answer(_ exchange: Exchange, by api: API) async throws -> Response
}
