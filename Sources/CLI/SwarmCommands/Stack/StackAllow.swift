import Access
import AccessSchema
package import ArgumentParser
package import CommandSupport
import DockerSchema
import Operations
import Primitives
package import SwarmClient

package struct StackAllow: ClusterCommand {
    package static let configuration = CommandConfiguration(
        commandName: "allow", abstract: "Show or change what the deployers of a stack may use",
        discussion: """
            Deployers may use only what belongs to their stack. An administrator adds exceptions and limits with this command; \
            `stack diff` shows a deployer those that a file needs. Without options, it lists them.

            Options can be repeated. In names, * stands for any text. Exceptions that amount to root on the nodes are marked. \
            Taking one back stops nothing that runs.

            EXAMPLES
              swarmctl stack allow shop
              swarmctl stack allow shop --host '*.shop.example.com' --port 8443
              swarmctl stack allow shop --as-it-runs
              swarmctl stack allow shop --replicas 20 --memory 8G
              swarmctl stack allow shop --userns --pids 4096 --egress public
              swarmctl stack allow shop --remove --port 8443
            """)

    @OptionGroup package var connection: ConnectionOptions
    @Argument(help: "Name of the stack", transform: Pasted.name) var stack: String
    @OptionGroup(title: "Exceptions and limits") var options: AllowanceOptions
    @Flag(help: "Allow everything that the stack uses now") var asItRuns = false
    @Flag(help: "Take the given exceptions and limits back") var remove = false
    @Flag(help: "Take all exceptions and limits back") var removeAll = false
    @Flag(help: "Print JSON") var json = false

    package init() {}

    /// After the command, `--host` names the daemon only with an address such as `tcp://…`, and else a host name.
    package static func withHostNames(_ arguments: [String], catchesURLs: Bool = false) -> [String] {
        func isName(_ text: some StringProtocol) -> Bool {
            !text.contains("://") || catchesURLs && text.hasPrefix("http")
        }
        return zip(arguments, arguments.dropFirst() + [""]).map { word, next in
            if word == "--host", isName(next) { return Allowance.Kind.host.option }
            guard word.hasPrefix("--host="), isName(word.dropFirst("--host=".count)) else { return word }
            return Allowance.Kind.host.option + word.dropFirst("--host".count)
        }
    }

    package func validate() throws {
        let isEmpty = try options.allowances().isEmpty
        if remove, isEmpty { throw ValidationError("--remove needs what to take back, as in --remove --port 8443") }
        if remove, asItRuns { throw ValidationError("--remove and --as-it-runs cannot be used together") }
        if removeAll, remove || asItRuns || !isEmpty { throw ValidationError("--remove-all takes no other changes") }
    }

    package func run(_ engine: EngineClient) async throws {
        let (path, given) = (["stacks", stack, "policy"], try options.allowances().byKind)
        let view: PolicyView
        if removeAll {
            view = try DockerJSON.decode(PolicyView.self, from: try await engine.send("DELETE", path))
        } else if given.isEmpty, !asItRuns {
            view = try await engine.get(path)
        } else {
            view = try await engine.post(
                path, [], remove ? PolicyChange(Remove: given) : PolicyChange(Add: given, AsItRuns: asItRuns))
        }
        var warnings = StackExceptions.warnings(of: view)
        if [Allowance](known: view.Added ?? [:]).contains(where: \.kind.isDemand) {
            let users: [AccessJSON.User] = try await engine.get(["users"])
            warnings += users.flatMap { Demands.warnings(ofPatterns: $0.Deploy, of: $0.Name, stack: stack) }
        }
        for warning in warnings { Console.warning(warning) }
        if json { return Console.line(try DockerJSON.text(view, pretty: true)) }
        for line in StackExceptions.lines(of: view) { Console.line(line) }
    }
}

struct AllowanceOptions: ParsableArguments {
    private static func help(_ text: String, _ value: String) -> ArgumentHelp { ArgumentHelp(text, valueName: value) }

    @Option(help: help("A host name of routes, also as --host; *.example.com covers all below it", "name"))
    var httpHost: [String] = []
    @Option(help: help("A published port: 8443, 53/udp, 9000-9010", "port")) var port: [String] = []
    @Option(help: help("A folder or file of the nodes, with all below it; PATH:ro only for reading", "path"))
    var bind: [String] = []
    @Option(help: help("A volume that is not the stack's", "name")) var volume: [String] = []
    @Option(help: help("A volume plugin, or what driver_opts mount: nfs:192.0.2.1:/export", "name"))
    var volumeDriver: [String] = []
    @Option(help: help("A network that is not the stack's, or host", "name")) var network: [String] = []
    @Option(help: help("An alias or host name in such a network", "name")) var alias: [String] = []
    @Option(help: help("A secret that is not the stack's", "name")) var secret: [String] = []
    @Option(help: help("A config that is not the stack's", "name")) var config: [String] = []
    @Option(help: help("A repository of images that the stack may use and push to", "name")) var image: [String] = []
    @Option(help: help("Another stack's service, for forward_auth, affinities and backups' commands", "name"))
    var service: [String] = []
    @Option(help: help("A name for new objects that does not begin with the stack's", "name")) var name: [String] = []
    @Option(help: help("An unknown swarm.* label; traefik or caddy for the labels of a shared proxy", "name"))
    var label: [String] = []
    @Option(help: help("A repository for backups", "location")) var backup: [String] = []
    @Option(help: help("A log driver that sends lines to a collector", "name")) var logDriver: [String] = []
    @Option(help: help("A capability beyond the default set", "name")) var capability: [String] = []
    @Option(help: help("A device's path or CDI name, or a kind of generic resource", "path")) var device: [String] = []
    @Option(help: help("One of " + HostSetting.allCases.map(\.rawValue).joined(separator: ", "), "name"))
    var setting: [String] = []
    @Flag(help: "Let tasks run on managers, although the cluster has workers") var managers = false
    @Flag(help: "Do not confine the tasks on their nodes, and give them the whole API if they bind its socket")
    var unconfined = false
    @Option(help: help("The most tasks of all services together (default: 100)", "count")) var replicas: String?
    @Option(help: help("The most that the memory limits of all tasks add up to, or unlimited", "size"))
    var memory: String?
    @Flag(help: "Demand a user namespace for each task and build step") var userns = false
    @Option(help: help("The most processes of each task and build step", "count")) var pids: String?
    @Option(
        help: help("The most that tasks and build steps may reach, like x-egress; replaces the former rule", "rule"))
    var egress: [String] = []

    func allowances() throws -> [Allowance] {
        try Allowance.Kind.allCases.flatMap { kind in
            try values(of: kind).map { text in
                do throws(Failure) {
                    return try Allowance(kind, parsing: text)
                } catch { throw ValidationError(error.message) }
            }
        }
    }

    private func values(of kind: Allowance.Kind) -> [String] {
        switch kind {
        case .host: httpHost
        case .port: port
        case .bind: bind
        case .volume: volume
        case .volumeDriver: volumeDriver
        case .network: network
        case .alias: alias
        case .secret: secret
        case .config: config
        case .image: image
        case .service: service
        case .name: name
        case .label: label
        case .backup: backup
        case .logDriver: logDriver
        case .capability: capability
        case .device: device
        case .setting: setting
        case .managers: managers ? [""] : []
        case .unconfined: unconfined ? [""] : []
        case .replicas: replicas.map { [$0] } ?? []
        case .memory: memory.map { [$0] } ?? []
        case .userns: userns ? [""] : []
        case .pids: pids.map { [$0] } ?? []
        case .egress: egress.isEmpty ? [] : [egress.joined(separator: ",")]
        }
    }
}
