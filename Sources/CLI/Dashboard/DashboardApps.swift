import AccessSchema
import Applications
import DockerSchema
import NIOHTTP1
import Operations
import SwarmClient

/// The requests of the page's gallery of applications, below `/apps`. None names a catalogue, because the dashboard
/// would fetch any address, or read any folder, for its visitor.
struct DashboardApps: Hashable, Decodable {
    private struct List: Encodable {
        var origin, warning: String?
        var entries: [Catalogue.Entry]
    }

    private struct Offer: Encodable {
        var name: String
        var lines, hostAccess: [String]
        var needsHost: Bool
        var links: [String: String]
        var instructions: [String]
        var compose: String?
        var files, variables: [String: String]?
        /// See ``StackDraft/agreed``.
        var agreed: [String]?
        /// The stored variables of a removed installation that get new values.
        var replaced: [String: String]?
    }

    /// Nil asks for the list.
    private var id: String?
    private var choices: Application.Choices?
    /// The access to the machine to which the user has agreed. With it, the answer has the texts for the editor.
    private var accepted: [String]?

    /// - Parameter words: the path's words after the first.
    init?(_ method: String, _ words: [String], _ query: DashboardQuery, _ body: [UInt8]) {
        guard words.isEmpty, method == "POST", let wish = try? DockerJSON.decode(Self.self, from: body) else {
            return nil
        }
        self = wish
    }

    func answer(at seat: DashboardSeat) async throws -> DashboardAnswer {
        let caller = try await seat.engine.identity()
        guard caller.Admin || !caller.Deploy.isEmpty else {
            return .text("this is for those who may deploy", .forbidden)
        }
        let all = try await Catalogue.open(refreshes: id == nil)
        guard let id, let choices else {
            return try .json(List(origin: all.origin, warning: all.warning, entries: all.entries()))
        }
        let app = try Application(id, in: all, choices)
        var offer = Offer(
            name: app.name, lines: app.lines + app.warnings, hostAccess: app.hostAccess, needsHost: app.needsHost,
            links: app.links, instructions: app.instructions)
        guard let accepted else { return try .json(offer) }
        try app.checkChoices()
        if let open = offer.hostAccess.first(where: { !accepted.contains($0) }) {
            throw CommandFailure("you have not agreed to this access to the machine: \(open)")
        }
        offer.agreed = app.shownSettings
        if try await app.hasLeftData(seat.engine) {
            // Without texts, the page opens the last files of the removed stack.
            guard let moved = try await Reinstallation(of: app, seat.engine) else { return try .json(offer) }
            offer.compose = moved.compose
            offer.files = moved.files
            offer.replaced = moved.variables
            offer.lines = [
                "The removed stack \(app.name) has left data, so these are its last files, with its passwords and its "
                    + "choice of a login. Your host name has replaced \(moved.formerHost) in them."
            ]
            return try .json(offer)
        }
        (offer.compose, offer.files, offer.variables, offer.lines) = (
            app.compose, app.files, app.variables, app.doorLogin
        )
        return try .json(offer)
    }
}
