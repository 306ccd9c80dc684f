import Compose
import DockerSchema
import Operations
import SourceSchema
import StackClient
import SwarmClient

/// The requests of the page's editor and of its stacks, below `/editor`.
enum DashboardEditor: Hashable {
    case outline(Text), addDomain(Text, Domain), setImage(Text, Image)
    case stop(stack: String), start(stack: String)
    case stopLosses(stack: String)
    case addresses

    /// A compose file in the editor.
    struct Text: Codable, Hashable {
        var stack: String
        var name: String
        var compose: String
        var dotEnv: String?

        var file: ComposeFile { ComposeFile(name: name, bytes: Array(compose.utf8)) }
    }

    struct Domain: Codable, Hashable {
        var service: String
        var host: String
        var port: UInt16?
    }

    struct Image: Codable, Hashable {
        /// The service's key in the file.
        var service: String
        var image: String
    }

    /// - Parameter words: the path's words after the first.
    init?(_ method: String, _ words: [String], _ query: DashboardQuery, _ body: [UInt8]) {
        let (text, domain) = (
            try? DockerJSON.decode(Text.self, from: body), try? DockerJSON.decode(Domain.self, from: body)
        )
        switch (method, words, text, domain, query["name"]) {
        case ("POST", ["outline"], let text?, _, _): self = .outline(text)
        case ("POST", ["domain"], let text?, let domain?, _): self = .addDomain(text, domain)
        case ("POST", ["image"], let text?, _, _):
            guard let image = try? DockerJSON.decode(Image.self, from: body) else { return nil }
            self = .setImage(text, image)
        case ("GET", ["stop"], _, _, let stack?): self = .stopLosses(stack: stack)
        case ("POST", ["stop"], _, _, let stack?): self = .stop(stack: stack)
        case ("POST", ["start"], _, _, let stack?): self = .start(stack: stack)
        case ("GET", ["addresses"], _, _, _): self = .addresses
        default: return nil
        }
    }

    private struct Outline: Encodable {
        var outline: ComposeOutline
        /// The names of the stack's stored variables.
        var stored: [String]
    }

    private struct Edit: Encodable {
        var compose: String
        var line: Int
    }

    func answer(at seat: DashboardSeat) async throws -> DashboardAnswer {
        let engine = seat.engine
        do {
            switch self {
            case .outline(let text):
                let outline = try ComposeOutline(text.file, dotEnv: Array((text.dotEnv ?? "").utf8))
                guard ComposeLoader.isStackName(text.stack) else {
                    return try .json(Outline(outline: outline, stored: []))
                }
                let list = try await engine.variableList(ofStack: text.stack).Names
                return try .json(Outline(outline: outline, stored: list))
            case .addDomain(let text, let domain):
                let edit = try text.file.addingRoute(to: domain.service, host: domain.host, port: domain.port)
                return try .json(Edit(compose: edit.text, line: edit.line))
            case .setImage(let text, let wish):
                let edit = try text.file.settingImage(of: wish.service, to: wish.image)
                return try .json(Edit(compose: edit.text, line: edit.line))
            case .stopLosses(let stack):
                return try .json([StopLosses.rule] + (try await StopLosses(ofStack: stack, engine).sentences))
            case .stop(let stack): try await engine.stop(stack: stack)
            case .start(let stack): try await engine.start(stack: stack)
            case .addresses: return try .json(try await engine.addresses())
            }
        } catch let error as ComposeError { throw CommandFailure(error.description) }
        // The page shows these warnings.
        return try .json([String]())
    }
}

extension EngineClient {
    /// The URLs at which the front door serves each service, by the service's name.
    fileprivate func addresses() async throws -> [String: [String]] {
        let routes = try await get(EngineClient.doorPath, as: Docker.HTTPStatus.self).Routes
        return Dictionary(grouping: routes.filter { $0.RedirectsTo == nil }, by: \.Service).mapValues { $0.map(\.url) }
    }
}
