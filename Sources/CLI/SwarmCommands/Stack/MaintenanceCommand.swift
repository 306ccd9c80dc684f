import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import Primitives
import StackClient
import SwarmClient

struct MaintenanceCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "maintenance", abstract: "Show a maintenance page instead of a stack's sites",
        subcommands: [MaintenanceOn.self, MaintenanceOff.self])
}

struct MaintenanceOn: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "on", abstract: "Answer a stack's hosts with a page and the status 503",
        discussion: """
            The page stays through deployments and rollbacks, until `stack maintenance off`. Tasks, published ports and \
            open WebSockets are not affected. During a maintenance, the command changes only the options that it names.

            EXAMPLES
              swarmctl stack maintenance on shop
              swarmctl stack maintenance on shop --page back-soon.html --allow 192.0.2.7
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(
        help: ArgumentHelp("The page: HTML of up to 16 KiB. An empty value restores the default", valueName: "file"))
    var page: String?
    @Option(
        help: ArgumentHelp(
            "Address or subnet of clients that still reach the tasks, or none; repeatable, replaces the list",
            valueName: "subnet"))
    var allow: [String] = []
    @Argument(help: "Name of the stack", transform: Pasted.name) var stack: String

    func run(_ engine: EngineClient) async throws {
        var html = page
        if let page, !page.isEmpty {
            html = try Surroundings.current.contents(page)
            if html?.stripped.isEmpty == true { throw CommandFailure("the file \(page) is empty") }
        }
        let allowed: [String]? = allow.isEmpty ? nil : allow == ["none"] ? [] : allow
        try await engine.beginMaintenance(ofStack: stack, page: html, allow: allowed)
        try await engine.awaitEntryNodes()
        for line in try await engine.maintenance(ofStack: stack).lines(age: "") { Console.row(line) }
    }
}

struct MaintenanceOff: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "off", abstract: "Let clients reach a stack again",
        discussion: "EXAMPLE: swarmctl stack maintenance off shop")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the stack", transform: Pasted.name) var stack: String

    func run(_ engine: EngineClient) async throws {
        let wasOn = try await engine.maintenance(ofStack: stack).On
        try await engine.endMaintenance(ofStack: stack)
        try await engine.awaitEntryNodes()
        Console.row(wasOn ? "The maintenance of stack \(stack) has ended." : "Stack \(stack) is not in maintenance.")
    }
}

extension Docker.MaintenanceState {
    /// - Parameter age: such as "2 hours ago"; may be empty.
    func lines(age: String) -> [String] {
        let end = Docker.Remedy("To end it", "swarmctl", "stack", "maintenance", "off", Stack)
        var lines = [
            "MAINTENANCE: The hosts of stack \(Stack) answer with 503" + (age.isEmpty ? "" : " (began \(age))")
        ]
        if let allowed = Allow, !allowed.isEmpty { lines.append("  except to \(allowed.joined(separator: ", "))") }
        return lines + ["  \(end.Purpose): \(end.Command)"]
    }
}
