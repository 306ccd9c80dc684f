import ArgumentParser
import CommandSupport
import DockerSchema
import StackClient
import SwarmClient

struct ManifestCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "manifest", abstract: "Inspect image manifests in registries", subcommands: [ManifestInspect.self])
}

struct ManifestInspect: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect",
        abstract: "Display an image's manifest or manifest list from its registry",
        discussion: "EXAMPLE: swarmctl manifest inspect alpine")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var credentials: CredentialOptions
    @Argument(help: "Name of the image") var image: String

    func run(_ engine: EngineClient) async throws {
        let answer = try await engine.answer(
            "GET", ["distribution", image, "manifest"], headers: try credentials.choice.ownHeaders(for: image))
        Console.line(try DockerJSON.text(try await engine.decoded(answer, as: JSONValue.self), pretty: true))
    }
}

/// Searching registries is not supported. The daemon returns the same error as for `docker search`.
struct SearchCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "search", abstract: "Not supported: pull an image by its name",
        discussion: "EXAMPLE: swarmctl pull redis:7", shouldDisplay: false)

    @OptionGroup var connection: ConnectionOptions
    @Argument var term: String

    func run(_ engine: EngineClient) async throws {
        try await engine.send("GET", ["images", "search"], [("term", term)])
    }
}
