import ArgumentParser
import CommandSupport
import Glibc
import HostCheck
import StackClient
import SwarmClient

/// A finding about the machine or about the cluster's security.
protocol CheckFinding {
    associatedtype Topic: CaseIterable, RawRepresentable<String>
    var subject: Topic { get }
    var severity: Finding.Severity { get }
    var message: String { get }
    var remedy: String { get }
}

extension Finding: CheckFinding {}

/// Needs no daemon without `--security`, so that it also works before one is installed.
struct CheckCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check", abstract: "Find problems of this machine and show how to solve them",
        discussion: """
            Checks the kernel, cgroups, ports, firewall, disk, clock, limits and more. It does not need the daemon. Run it as \
            root to also start a test container, check the firewall's rules, and see which programs occupy ports.

            With --security, it asks a manager instead, as an administrator. It lists published ports, privileged services, \
            mounted sockets, tokens and keys that never expire, and protections that are off.

            The exit status is 1 if a problem would keep a node from working, with --strict also for warnings.

            EXAMPLES
              sudo swarmctl check
              swarmctl check --format json
              swarmctl check --security
            """)

    private static let usualState = "/var/lib/swarm"

    @Option(
        help: "Output format: table, json, 'table TEMPLATE' or TEMPLATE, with .Subject, .Severity, .Message and .Remedy"
    )
    var format: String?
    @Option(help: "Folder with the node's data, as for swarmd") var state = CheckCommand.usualState
    @Flag(help: "Exit with 1 for warnings too") var strict = false
    @Flag(help: "Check the cluster's security instead of this machine") var security = false
    @OptionGroup var connection: ConnectionOptions

    func validate() throws {
        if security, state != Self.usualState {
            throw ValidationError("--security asks a manager, so it takes no --state")
        }
        let given = [
            connection.host, connection.contextName, connection.tlscacert, connection.tlscert, connection.tlskey,
        ]
        if !security, given.contains(where: { $0 != nil }) {
            throw ValidationError("only --security connects to a daemon: to check another machine, run this there")
        }
    }

    func run() async throws {
        if security {
            var check = SecurityCheck()
            check.connection = connection
            (check.format, check.isStrict) = (format, strict)
            return try await check.run()
        }
        let host = HostReader(stateFolder: state).read()
        let findings = host.findings
        if let format {
            try CheckCommand.listing(findings).print(try OutputOptions.with(format: format))
        } else {
            for line in CheckCommand.lines(findings) { Console.line(line) }
            if !host.isRoot {
                Console.error(
                    "Some checks were skipped: run this as root to check containers, other programs' ports and the firewall."
                )
            }
        }
        let isBad = findings.contains { $0.severity == .problem || strict && $0.severity == .warning }
        if isBad { throw ExitCode(CommandFailure.Status.refused.rawValue) }
    }

    static func lines<Item: CheckFinding>(_ findings: [Item]) -> [String] {
        func count(_ severity: Finding.Severity) -> String? {
            let number = findings.count { $0.severity == severity }
            return number == 0 ? nil : "\(number) \(severity.rawValue)\(number == 1 ? "" : "s")"
        }
        let counts = [count(.problem), count(.warning), count(.note)].compactMap { $0 }
        return findings.flatMap { ["\($0.severity.rawValue): \($0.message)", "    \($0.remedy)"] } + [
            "\(Item.Topic.allCases.count) subjects checked: \(counts.isEmpty ? "no problems" : counts.joined(separator: ", "))"
        ]
    }

    static func listing(_ findings: [some CheckFinding]) -> Listing {
        var listing = Listing(
            columns: [("SEVERITY", "Severity"), ("SUBJECT", "Subject"), ("MESSAGE", "Message"), ("REMEDY", "Remedy")],
            rows: findings.map {
                [
                    "Severity": $0.severity.rawValue, "Subject": $0.subject.rawValue, "Message": $0.message,
                    "Remedy": $0.remedy,
                ]
            })
        listing.key = "Subject"
        return listing
    }
}
