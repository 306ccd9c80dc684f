package import Compose
import SwarmClient

extension Edition {
    @Sendable package static func option(_ year: String) throws -> Edition {
        do { return try Edition(year: year, at: Place(file: "--edition")) } catch {
            throw CommandFailure(error.message)
        }
    }
}
