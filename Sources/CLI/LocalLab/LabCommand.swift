package import ArgumentParser
import Glibc
import LinuxSystem
import Primitives
import SwarmClient

/// `swarmctl lab …`: a cluster of network namespaces on this machine.
package struct LabCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "lab", abstract: "Run a test cluster on this machine",
        discussion: """
            Each node is a network namespace with its own host name, network, /run/swarm, /var/lib/swarm and swarmd. Needs root.

            EXAMPLES
              swarmctl lab up
              swarmctl lab exec n1 -- swarmctl node ls
              swarmctl lab kill n2
              swarmctl lab down
            """,
        subcommands: [
            Up.self, List.self, Exec.self, Kill.self, Stop.self, Continue.self, Start.self, Partition.self, Heal.self,
            Check.self, Down.self, Supervise.self,
        ])

    package init() {}
}

struct LabOptions: ParsableArguments {
    @Option(name: .customLong("dir"), help: "Folder of the lab")
    var folder = LabFolder.standard

    func control() throws -> LabControl { try LabControl(LabFolder(folder)) }
}

extension LabCommand {
    struct Up: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Start a lab and create a cluster of its nodes",
            discussion: "EXAMPLE: swarmctl lab up --managers 3 --workers 2")

        @OptionGroup var options: LabOptions
        @Option(help: "Number of managers") var managers = 3
        @Option(help: "Number of workers") var workers = 0
        @Option(
            help:
                "Beginning of the nodes' addresses: three numbers, or the first words of IPv6 addresses such as fd00:47"
        )
        var prefix = "10.213.47"
        @Option(help: "Path of swarmd (default: next to swarmctl)") var swarmd: String?
        @Option(help: "Path of container-init (default: next to swarmctl)") var containerInit: String?
        @Flag(help: "Only start the nodes, so that you can run `init` and `join` on them") var noCluster = false

        func validate() throws {
            guard managers >= 1, workers >= 0, managers + workers <= 200 else {
                throw ValidationError("a lab has at least 1 manager and at most 200 nodes")
            }
        }

        func run() throws {
            let beside = CurrentProcess.folder
            let settings = LabSettings(
                managers: managers, workers: workers, network: LabNetwork(prefix: prefix),
                swarmd: try swarmd.map(LabFolder.absolute) ?? "\(beside)/swarmd",
                containerInit: try containerInit.map(LabFolder.absolute) ?? "\(beside)/container-init")
            try LabUp(
                folder: LabFolder(options.folder), settings: settings, swarmctl: "\(beside)/swarmctl",
                formsCluster: !noCluster
            ).run()
        }
    }

    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls", abstract: "List the lab's nodes",
            discussion: "EXAMPLE: swarmctl lab ls")
        @OptionGroup var options: LabOptions

        func run() throws {
            let control = try options.control()
            print("NODE  ADDRESS         SWARMD   SOCKET")
            for node in control.settings.nodes {
                let address = control.settings.address(of: node) ?? ""
                let columns = [node.padded(4), address.padded(14), control.daemonState(node).rawValue.padded(7)]
                print(columns.joined(separator: "  "), control.folder.socket(node), separator: "  ")
            }
        }
    }

    struct Exec: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Run a command on a node, or on the hosts `outside` or `registry`",
            discussion: "EXAMPLE: swarmctl lab exec n1 -- swarmctl node ls")
        @OptionGroup var options: LabOptions
        @Argument(help: "Name of the node, such as n1") var node: String
        @Argument(parsing: .captureForPassthrough, help: "Command and its arguments, after --") var command: [String]

        func run() throws {
            var arguments = command
            if arguments.first == "--" { arguments.removeFirst() }
            guard !arguments.isEmpty else {
                throw ValidationError("the command is missing: swarmctl lab exec \(node) -- COMMAND")
            }
            // Prefer the programs of this build over installed ones.
            let path = "PATH=\(CurrentProcess.folder):/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
            // Entering a mount namespace resets the working directory. Nodes have their own /run, so it may be missing.
            let enter = ["sh", "-c", #"cd "$0" 2>/dev/null; exec "$@""#, (try? LabFolder.absolute(".")) ?? "/"]
            throw ExitCode(try options.control().run(on: node, enter + ["env", path] + arguments))
        }
    }

    struct Kill: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Kill a node's swarmd (SIGKILL); containers keep running",
            discussion: "EXAMPLE: swarmctl lab kill n2")
        @OptionGroup var options: LabOptions
        @Argument(help: "Name of the node, such as n1") var node: String
        func run() throws { try options.control().killDaemon(node) }
    }

    struct Stop: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Freeze a node's swarmd (SIGSTOP)",
            discussion: "EXAMPLE: swarmctl lab stop n1")
        @OptionGroup var options: LabOptions
        @Argument(help: "Name of the node, such as n1") var node: String
        func run() throws { try options.control().signalDaemon(node, "STOP") }
    }

    struct Continue: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "cont", abstract: "Continue a frozen swarmd (SIGCONT)",
            discussion: "EXAMPLE: swarmctl lab cont n1")
        @OptionGroup var options: LabOptions
        @Argument(help: "Name of the node, such as n1") var node: String
        func run() throws { try options.control().signalDaemon(node, "CONT") }
    }

    struct Start: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Start a node's swarmd again and wait until it answers",
            discussion: """
                EXAMPLES
                  swarmctl lab start --clock-offset 7200 n2
                  swarmctl lab start n1 -- --manager 10.213.47.12:2377
                  swarmctl lab start --swarmd new/swarmd n1
                """)
        @OptionGroup var options: LabOptions
        @Option(help: "Set its clock ahead by this many seconds, or back if negative") var clockOffset = 0
        @Option(help: "Use this swarmd instead of the lab's") var swarmd: String?
        @Option(help: "Use this container-init instead of the lab's") var containerInit: String?
        @Argument(help: "Name of the node, such as n1") var node: String
        @Argument(parsing: .postTerminator, help: "Additional arguments for swarmd, after --") var arguments: [String] =
            []
        func run() throws {
            var control = try options.control()
            control.settings.swarmd = try swarmd.map(LabFolder.absolute) ?? control.settings.swarmd
            control.settings.containerInit =
                try containerInit.map(LabFolder.absolute) ?? control.settings.containerInit
            try control.settings.checkPrograms()
            try control.waitForEnd(node)
            guard control.daemonState(node) == .down else {
                throw Failure(.failedPrecondition, "swarmd of \(node) is running")
            }
            try control.startDaemon(node, arguments, clockOffset: clockOffset)
            try control.waitUntilReady(node)
        }
    }

    struct Partition: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Disconnect nodes from the others",
            discussion: "EXAMPLE: swarmctl lab partition n1 n2")
        @OptionGroup var options: LabOptions
        @Argument(help: "Names of nodes, such as n1") var nodes: [String]
        func run() throws { try options.control().partition(nodes) }
    }

    struct Heal: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Reconnect all nodes",
            discussion: "EXAMPLE: swarmctl lab heal")
        @OptionGroup var options: LabOptions
        func run() throws { try options.control().heal() }
    }

    struct Check: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Look for crashed daemons, and for threads that are busy at rest",
            discussion: "EXAMPLE: swarmctl lab check")
        @OptionGroup var options: LabOptions
        func run() throws {
            let problems = try LabCheck(control: try options.control()).problems()
            guard !problems.isEmpty else { return print("all daemons are well") }
            Tool.complain(problems.map { $0 + "\n" }.joined())
            throw ExitCode.failure
        }
    }

    struct Down: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Stop and remove the lab",
            discussion: "EXAMPLE: swarmctl lab down")
        @OptionGroup var options: LabOptions
        func run() throws { try LabControl.tearDown(LabFolder(options.folder)) }
    }

    struct Supervise: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Process 1 of a lab, started by `lab up`", shouldDisplay: false)
        @OptionGroup var options: LabOptions
        func run() throws {
            let folder = try LabFolder(options.folder)
            guard let settings = LabFolder.read(folder.settings).flatMap({ LabSettings(text: $0) }) else {
                throw Failure(.internal, "no settings in \(folder.settings)")
            }
            try LabSupervisor(folder: folder, settings: settings).run()
        }
    }
}

extension String {
    func padded(_ width: Int) -> String { self + String(repeating: " ", count: max(0, width - count)) }
}
