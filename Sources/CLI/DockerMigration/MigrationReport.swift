import ClusterModel
import Compose
import DockerSchema
import FoundationEssentials
import Glibc
import LinuxSystem
import Operations
import Primitives
import StackClient
import SwarmClient

/// The output of `migrate docker --dry-run`.
struct MigrationReport {
    let text: String
    let isRefused: Bool

    init(
        _ plan: TakeOverPlan, _ objects: ObjectPlan, _ journals: [MigrationJournal], _ sides: SpecTranslation,
        refusals: [String]
    ) {
        let stacks = Dictionary(grouping: plan.services, by: \.migrationStack).sorted { $0.key < $1.key }
        let groups = sides.docker.groups(ignoring: Set(journals.flatMap(\.record.stacks)))
        let obstacles = plan.obstacles + objects.obstacles + refusals
        let sections: [(title: String, lines: [String])] = [
            ("Migrations under way or done", journals.map { $0.phase.advice($0.record.stacks) }),
            ("Stacks", stacks.map { "\($0.key): " + $0.value.map(\.name).joined(separator: ", ") }),
            ("Must move together", groups.map { $0.joined(separator: " ") }),
            ("Copied while Docker's services run", objects.steps(sides.here)),
            (
                "Copied while they are stopped",
                plan.record.volumes.map { "volume \($0.name) on \(sides.here.hostname($0.place.here))" }
            ),
            ("Differences", objects.notes + plan.notes), ("Obstacles", obstacles),
        ]
        let shown = Self.paragraphs(sections)
        text = shown.isEmpty ? "Docker has nothing to copy" : shown.joined(separator: "\n\n")
        isRefused = !obstacles.isEmpty
    }

    static func paragraphs(_ sections: [(title: String, lines: [String])]) -> [String] {
        sections.filter { !$0.lines.isEmpty }.map { $0.title + ":" + $0.lines.map { "\n  " + $0 }.joined() }
    }
}

/// Writes Docker's stacks as compose files for this cluster.
struct MigratedFiles {
    var folder: String

    /// Returns the objects as this cluster would have them after the take-over, with made-up IDs.
    static func objects(_ plan: TakeOverPlan, _ sides: SpecTranslation) throws -> StackObjects {
        var random = SystemRandomNumberGenerator()
        func id() -> String { Identifier<Never>(using: &random).description }
        var sides = sides
        var objects = sides.docker.objects
        for index in objects.networks.indices { objects.networks[index].Id = id() }
        for index in objects.secrets.indices { objects.secrets[index].ID = id() }
        for index in objects.configs.indices { objects.configs[index].ID = id() }
        sides.here.objects = objects
        objects.services = try zip(plan.services, plan.record.services).map { service, entry in
            var (service, entry) = (service, entry)
            // The file describes the service, so a finished one keeps its replicas.
            entry.isFinished = false
            service.Spec = try sides.spec(service.Spec, entry) { kind, name in
                throw CommandFailure("Docker's service \(entry.name) uses the \(kind) \(name), which does not exist")
            }
            // Fills in the defaults, as the managers would.
            service.Spec = Docker.ServiceSpec(try ServiceSpec(service.Spec, resolving: sides.here.objects.references))
            return service
        }
        return objects
    }

    func write(_ plan: TakeOverPlan, _ sides: SpecTranslation) throws {
        let objects = try Self.objects(plan, sides)
        for stack in plan.record.stacks {
            guard !objects.services(of: stack).isEmpty, !stack.contains("/") else {
                Console.error("NOTE: \(stack) is not a stack, and gets no compose file")
                continue
            }
            let exported = try ExportedStack(composeFileOf: stack, objects)
            let path = "\(folder)/\(stack).yml"
            try write(exported.text, to: path)
            Console.line("Wrote \(path)")
            for note in exported.notes { Console.error("NOTE: \(path): \(note)") }
        }
    }

    /// The file is private, because variables may contain passwords.
    private func write(_ text: String, to path: String) throws {
        if let present = FileManager.default.contents(atPath: path) {
            guard present != Data(text.utf8) else { return }
            throw CommandFailure("\(path) exists with another content: remove it, or name another folder")
        }
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        let descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw CommandFailure("cannot write \(path): \(Tool.errorText())") }
        do { try OwnedDescriptor(adopting: descriptor).write(all: text.utf8) } catch {
            throw CommandFailure("cannot write \(path): \(error)")
        }
    }
}
