import Applications
package import ArgumentParser
import CommandSupport
import Compose
import Operations
import StackClient
import SwarmClient

package struct AppCommand: AsyncParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "app", abstract: "Install applications from a catalogue of templates",
        subcommands: [AppSearch.self, AppShow.self, AppInstall.self, AppLogins.self])

    package init() {}
}

struct CatalogueOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "A folder of templates, or a git repository as URL[#BRANCH] (default: SWARM_CATALOGUE, else Dokploy's)",
            valueName: "source"))
    var catalogue: String?

    func open() async throws -> Catalogue {
        let opened = try await Catalogue.open(catalogue)
        if let warning = opened.warning { Console.warning(warning) }
        return opened
    }
}

struct AppSearch: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "search", abstract: "Find applications by their names, categories, tags and descriptions",
        discussion: "EXAMPLE: swarmctl app search wiki")

    @OptionGroup(visibility: .hidden) var connection: ConnectionOptions
    @OptionGroup var source: CatalogueOptions
    @OptionGroup var output: OutputOptions
    @Argument(help: "Words that must all occur (default: list all)") var words: [String] = []

    func run() async throws {
        let rows = try await source.open().entries(matching: words).map {
            [
                "Name": $0.id ?? "", "Version": $0.version ?? "", "Description": $0.description ?? "",
                "Categories": ($0.categories ?? []).joined(separator: ", "),
            ]
        }
        let columns = [("NAME", "Name"), ("VERSION", "Version"), ("DESCRIPTION", "Description")]
        try Listing(keyed: columns, rows: rows).print(output)
    }
}

struct AppShow: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "show",
        abstract: "Show an application's images, addresses and variables, and its access to the machine",
        discussion: "EXAMPLE: swarmctl app show wordpress")

    @OptionGroup(visibility: .hidden) var connection: ConnectionOptions
    @OptionGroup var source: CatalogueOptions
    @Argument(help: "Name of the application") var application: String

    func run() async throws {
        let app = try Application(application, in: try await source.open(), Application.Choices())
        let access: [String] = Application.section("Access to the machine", app.hostAccess)
        (app.lines + app.warnings + access + app.guidance).forEach(Console.row)
    }
}

struct AppLogins: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "logins", abstract: "Print the generated passwords and the user names of an installed application",
        discussion: "EXAMPLE: swarmctl app logins wordpress")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the stack") var stack: String

    func run(_ engine: EngineClient) async throws {
        let kept = try await KeptStack(stack, engine)
        let others = ComposeLoader.settings(inEnvironmentFile: kept.project.files[kept.project.path(of: ".env")] ?? [])
        let all = others.filter { $0.key.contains(/(?i)USER|EMAIL|LOGIN|PASS/) }.merging(kept.storedValues) { $1 }
        if all.isEmpty { throw CommandFailure("there is no stack \(stack) with stored variables") }
        for (name, value) in all.sorted(by: { $0.key < $1.key }) { Console.row("\(name)=\(value)") }
    }
}
