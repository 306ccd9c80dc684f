package import DockerSchema
import FoundationEssentials
import Glibc
import LinuxSystem
package import SwarmClient

/// A machine on which this command has a shell of root, and the machine's lock.
package struct Machine: Sendable {
    /// A package that is unpacked on the machine, and not installed yet.
    struct Staged: Hashable, Sendable {
        var kind: NodePackage.Kind
        var version: String
        /// The folder in which its programs will be.
        var folder: String
    }

    let shell: MachineShell
    /// The user who logged in.
    package let user: String
    /// The machine's address at which ssh arrived.
    let loginAddress: String
    package var facts = MachineFacts()
    /// Nil if no daemon answers.
    package var swarm: Docker.SwarmInfo?
    var staged: Staged?
    var findings: [MachineFinding] = []
    /// The ports of other machines that it failed to reach, with the reasons.
    var unreached: [ProbedPort: String] = [:]

    package var name: String { shell.destination.name }
    package var isMember: Bool { swarm.map { $0.LocalNodeState != "inactive" } ?? false }
    /// The newest swarmctl on the machine, as a word of a script.
    var swarmctl: String { staged.map { MachineScripts.staged($0.kind) + "/swarmctl" } ?? "swarmctl" }

    package func say(_ text: String) { Console.line("\(name): \(text)") }

    func outcome(of script: String, seconds: Int = MachineLimits.scriptSeconds) async throws -> MachineShell.Outcome {
        do { return try await BlockingIO.run { [shell] in try shell.outcome(of: script, seconds: seconds) } } catch {
            throw CommandFailure(error, on: name)
        }
    }

    /// Returns the script's output, without white space around it.
    ///
    /// - Parameter action: completes "cannot …".
    @discardableResult
    package func run(_ script: String, to action: String, seconds: Int = MachineLimits.scriptSeconds) async throws
        -> String
    {
        let outcome = try await outcome(of: script, seconds: seconds)
        guard outcome.status == 0 else { throw CommandFailure("\(name): cannot \(action):\n    \(outcome.lastWords)") }
        return outcome.output.trimmed
    }

    /// Returns nil if the daemon does not answer.
    package func swarmInfo() async throws -> Docker.SwarmInfo? {
        let outcome = try await outcome(of: "swarmctl info --format json")
        guard outcome.status == 0 else { return nil }
        return try DockerJSON.decode(Docker.Info.self, answer: Array(outcome.output.utf8)).Swarm
    }

    /// Unlocks the daemon if necessary. Returns why it is not a working member; nil if it is.
    func absence(unlockKey key: String?) async throws -> String? {
        guard let swarm = try await swarmInfo() else { return "swarmd does not answer" }
        if swarm.LocalNodeState == "locked", let key {
            let unlocking = try await outcome(of: MachineScripts.swarmctl(["unlock"], input: key))
            return unlocking.status == 0 ? "it was locked until now" : "it is locked: \(unlocking.lastWords)"
        }
        guard swarm.LocalNodeState == "active", swarm.Error.isEmpty else {
            return swarm.Error.isEmpty ? "its state is \(swarm.LocalNodeState)" : swarm.Error
        }
        return nil
    }

    /// The cluster's nodes as this manager sees them; nil if it cannot tell now.
    package func nodes() async throws -> [Docker.Node]? {
        let outcome = try await outcome(of: "ids=$(swarmctl node ls -q); swarmctl node inspect $ids")
        guard outcome.status == 0 else { return nil }
        return try DockerJSON.decode([Docker.Node].self, answer: Array(outcome.output.utf8))
    }

    func networkCheck() async throws -> Docker.NetworkCheck {
        // The command also fails if it finds a difference, so its output decides.
        let outcome = try await outcome(of: "swarmctl network check --format json")
        guard outcome.output.contains("{") else { throw CommandFailure(outcome.lastWords) }
        return try DockerJSON.decode(Docker.NetworkCheck.self, answer: Array(outcome.output.utf8))
    }

    /// The end of the daemon's log, as indented lines of a message.
    func log() async -> String {
        let lines = (try? await outcome(of: MachineScripts.log))?.output.split(separator: "\n") ?? []
        return lines.map { "\n    " + $0 }.joined()
    }

    package mutating func survey() async throws {
        let now = Int64(Date().timeIntervalSince1970)
        facts = MachineFacts(try await run(MachineScripts.facts, to: "examine the machine"), now: now)
        if let finding = facts.unfitness { findings.append(finding) }
        if facts.program != nil { swarm = try await swarmInfo() }
    }

    /// Unpacks the first package that fits the machine. Adds a finding if none does.
    mutating func stage(_ packages: [NodePackage]) async throws {
        guard let architecture = MachineArchitecture(rawValue: facts.architecture), facts.unfitness == nil else {
            return
        }
        let candidates = facts.packageKinds.flatMap { kind in packages.filter { $0.kind == kind } }
        // The names only save uploads: the content decides.
        let named = { (package: NodePackage) in
            package.name.contains(architecture.rawValue) || package.name.contains(architecture.debianName)
        }
        var reasons: [String] = []
        for package in candidates.filter(named) + candidates.filter({ !named($0) }) {
            if let finding = facts.lackOfRoom(forPackageOf: package.content.count) { return findings.append(finding) }
            let built = try await send(package)
            guard built == architecture else {
                reasons.append("\(package.name) is for \(built?.rawValue ?? "another one")")
                continue
            }
            let version = try await outcome(of: MachineScripts.stagedVersion(package.kind))
            guard version.status == 0, let number = version.output.split(whereSeparator: \.isWhitespace).last else {
                return findings.append(
                    .problem(
                        "the programs of \(package.name) do not start: \(version.lastWords)",
                        "Install the missing library, or use a newer release of the distribution"))
            }
            staged = Staged(kind: package.kind, version: String(number), folder: facts.folder(of: package.kind))
            return
        }
        guard let kind = facts.packageKinds.first else {
            return findings.append(
                .problem(
                    "swarmd.service starts \(facts.program ?? ""), which no package replaces",
                    "Upgrade this node the way it was installed"))
        }
        let file =
            kind == .deb
            ? "swarmd_VERSION_\(architecture.debianName).deb" : "swarm-VERSION-\(facts.architecture).tar.gz"
        let mismatch =
            facts.program == nil
            ? "it has no apt for a Debian package"
            : "its swarmd is installed in \(facts.folder(of: kind)), by another kind of package"
        findings.append(
            .problem(
                reasons.isEmpty
                    ? mismatch : "its architecture is \(facts.architecture), but " + reasons.joined(separator: ", "),
                "Name a package for this machine too: \(file)"))
    }

    /// Returns the architecture of the package's programs.
    private func send(_ package: NodePackage) async throws -> MachineArchitecture? {
        say("sending \(package.name) (\(Humanize.size(Int64(package.content.count))))")
        try await run(MachineScripts.emptyStage, to: "make a folder for the package")
        do {
            let upload = try await BlockingIO.run { [shell] in
                try shell.upload(package.content, to: MachineScripts.file(package.kind))
            }
            guard upload.status == 0 else { throw CommandFailure("cannot store the package: \(upload.lastWords)") }
        } catch { throw CommandFailure(error, on: name) }
        let number = try await run(
            MachineScripts.unpack(package.kind), to: "unpack \(package.name)", seconds: MachineLimits.installSeconds)
        return Int(number).flatMap { MachineArchitecture(elf: $0) }
    }
}

extension CommandFailure {
    /// Names the machine in an error.
    package init(_ error: any Error, on machine: String) {
        self.init("\(machine): \(error)", status: (error as? CommandFailure)?.status ?? .refused)
    }
}

extension [Machine] {
    /// Changes the machines in parallel. A failure ends the command only after the other machines' steps.
    package mutating func update(_ step: @escaping @Sendable (inout Machine) async throws -> Void) async throws {
        let before = self
        let results: [Result<Machine, any Error>] = await before.concurrentMap(limit: MachineLimits.parallelMachines) {
            var changed = $0
            do { try await step(&changed) } catch { return .failure(error) }
            return .success(changed)
        }
        var failures: [CommandFailure] = []
        for (index, result) in results.enumerated() {
            do { self[index] = try result.get() } catch {
                failures.append(error as? CommandFailure ?? CommandFailure(error, on: before[index].name))
            }
        }
        guard let first = failures.first else { return }
        throw CommandFailure(failures.map(\.message).joined(separator: "\n"), status: first.status)
    }

    func printFindings() {
        for machine in self { for finding in machine.findings { Console.error(finding.text(of: machine.name)) } }
    }

    /// Prints the findings, and throws if one of them stops the command.
    ///
    /// - Parameter force: whether the command has `--force`.
    func judge(force: Bool) throws {
        printFindings()
        let stopping = flatMap(\.findings).filter { $0.severity == .problem || $0.severity == .doubt && !force }
        guard !stopping.isEmpty else { return }
        throw CommandFailure(
            "nothing was changed, because of \(stopping.count == 1 ? "the problem" : "\(stopping.count) problems") above"
                + (stopping.allSatisfy { $0.severity == .doubt } ? " (--force continues anyway)" : ""))
    }
}

package enum MachineWait {
    /// Repeats `obstacle` until it returns nil.
    ///
    /// - Returns: the last obstacle, after the timeout.
    package static func until(_ timeout: Duration, _ obstacle: () async throws -> String?) async throws -> String? {
        let deadline = ContinuousClock.now + timeout
        while let found = try await obstacle() {
            if ContinuousClock.now >= deadline { return found }
            try await Task.sleep(for: .milliseconds(MachineLimits.pollMilliseconds))
        }
        return nil
    }
}
