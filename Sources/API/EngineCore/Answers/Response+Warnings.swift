import HTTPTypes
package import HummingbirdCore

/// Warnings of routes whose body has no place for them in Docker's API. Docker's clients do not show these headers, so
/// ``EngineResponder`` logs them too.
extension Response {
    private static let warningField = HTTPField.Name("Swarm-Warning")

    package var warnings: [String] { Self.warningField.map { headers[values: $0] } ?? [] }

    package func warning(_ texts: [String]) -> Response {
        var response = self
        if let name = Self.warningField { response.headers[values: name] += texts }
        return response
    }
}
