import ArgumentParser
import Glibc
import HostCheck
import StackClient
import SwarmClient

/// Needs no daemon, so that it also works before one is installed.
struct CheckCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check", abstract: "Find problems of this machine and show how to solve them",
        discussion: """
            Checks the kernel, cgroups, ports, firewall, disk, clock, limits and more. It does not need the daemon. Run it as \
            root to check the firewall's rules too, and to see which programs occupy ports.

            The exit status is 1 if a problem would keep a node from working, with --strict also for warnings.

            EXAMPLES
              sudo swarmctl check
              swarmctl check --format json
            """)

    @Option(
        help: "Output format: table, json, 'table TEMPLATE' or TEMPLATE, with .Subject, .Severity, .Message and .Remedy"
    )
    var format: String?
    @Option(help: "Folder with the node's data, as for swarmd") var state = "/var/lib/swarm"
    @Flag(help: "Exit with 1 for warnings too") var strict = false

    func run() async throws {
        let host = HostReader(stateFolder: state).read()
        let findings = host.findings
        if let format {
            try CheckCommand.listing(findings).print(try OutputOptions.with(format: format))
        } else {
            for line in CheckCommand.lines(findings) { Console.line(line) }
            if !host.isRoot {
                Console.error(
                    "Some checks were skipped: run this as root to check other programs' ports and the firewall.")
            }
        }
        let isBad = findings.contains { $0.severity == .problem || strict && $0.severity == .warning }
        if isBad { throw ExitCode(CommandFailure.Status.refused.rawValue) }
    }

    static func lines(_ findings: [Finding]) -> [String] {
        func count(_ severity: Finding.Severity) -> String? {
            let number = findings.count { $0.severity == severity }
            return number == 0 ? nil : "\(number) \(severity.rawValue)\(number == 1 ? "" : "s")"
        }
        let counts = [count(.problem), count(.warning), count(.note)].compactMap { $0 }
        return findings.flatMap { ["\($0.severity.rawValue): \($0.message)", "    \($0.remedy)"] } + [
            "\(Subject.allCases.count) subjects checked: \(counts.isEmpty ? "no problems" : counts.joined(separator: ", "))"
        ]
    }

    static func listing(_ findings: [Finding]) -> Listing {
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
