import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import SwarmClient

struct InspectCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect", abstract: "Display detailed information on objects",
        discussion: """
            If objects of several types have the same name, the first of these types is shown: container, image, network, volume, \
            service, task, node, secret, config. --type chooses another one.

            EXAMPLES
              swarmctl inspect web
              swarmctl inspect --type volume data
              swarmctl inspect -f '{{.State.Status}}' web
            """)

    enum Kind: String, ExpressibleByArgument, CaseIterable {
        case container, image, network, volume, service, task, node, secret, config

        func path(_ name: String) -> [String] {
            switch self {
            case .container: ContainerName(name).path("json")
            case .image: ["images", name, "json"]
            default: [rawValue + "s", name]
            }
        }
    }

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs") var names: [String]
    @Option(help: "Type of the objects") var type: Kind?
    @Option(name: .shortAndLong, help: "Output format: json or a Go template") var format: String?
    @Flag(name: .shortAndLong, help: "Show the size of containers' files too") var size = false

    func run(_ engine: EngineClient) async throws {
        var found: [JSONValue] = []
        var missing: [String] = []
        for name in names {
            var object = try await self.object(name, engine)
            if object == nil, type == nil || type == .container || type == .service,
                let full = try await engine.fullName(of: name, for: .inspect)
            {
                object = try await self.object(full, engine)
            }
            if object == nil, type == nil || type == .container {
                do {
                    let container = try await engine.container(withContainerName: ContainerName(name))
                    object = try await self.object(container.text, engine)
                } catch let failure as CommandFailure where failure.httpStatus != nil {
                    if failure.httpStatus == 404, failure.cause == nil { Console.error(failure.message) }
                }
            }
            if let object { found.append(object) } else { missing.append(name) }
        }
        if !found.isEmpty || missing.isEmpty { try Inspection.print(found, format: format) }
        guard missing.isEmpty else {
            let what = type?.rawValue ?? "object"
            var failure = CommandFailure(missing.map { "no such \(what): \($0)" }.joined(separator: "\n"))
            if type == nil || type == .container || type == .service { failure.missingServices = missing }
            throw failure
        }
    }

    private func object(_ name: String, _ engine: EngineClient) async throws -> JSONValue? {
        for kind in type.map({ [$0] }) ?? Kind.allCases {
            do {
                if kind == .service { return try await engine.get(kind.path(name), EngineClient.asSent) }
                return try await engine.get(kind.path(name), kind == .container && size ? [("size", "1")] : [])
            } catch let failure as CommandFailure where failure.httpStatus == 404 {
                continue
            } catch let failure as CommandFailure where type == nil && failure.httpStatus != nil {
                // Workers and nodes outside a cluster reject requests for cluster objects.
                continue
            }
        }
        return nil
    }
}

/// `swarmctl container inspect`.
struct ContainerInspectCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect", abstract: "Display detailed information on containers",
        discussion: "EXAMPLE: swarmctl container inspect web")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of containers") var containers: [ContainerName]
    @Option(name: .shortAndLong, help: "Output format: json or a Go template") var format: String?
    @Flag(name: .shortAndLong, help: "Show the size of containers' files too") var size = false

    func run(_ engine: EngineClient) async throws {
        var found: [JSONValue] = []
        for name in containers {
            let object: JSONValue = try await engine.orContainerName(name) { name in
                try await engine.reading(container: name, for: .inspect) {
                    try await engine.get($0.path("json"), size ? [("size", "1")] : [])
                }
            }
            found.append(object)
        }
        try Inspection.print(found, format: format)
    }
}
