import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import Primitives
import SourceSchema
import StackClient
import SwarmClient

struct StackOutdated: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "outdated", abstract: "Show the services whose images have newer versions",
        discussion: """
            A manager asks the registries whether each tag means another image now, and for newer tags of the same shape. \
            A new major version is shown, but not advised. Nothing is changed. The exit code is 1 if a registry gave no answer.

            EXAMPLE: swarmctl stack outdated shop
            """)

    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Print JSON, with all services") var json = false
    @Argument(help: "Name of the stack (default: all services)", transform: Pasted.name) var stack: String?

    func run(_ engine: EngineClient) async throws {
        let check = try await withNotice("Waiting for the registries") {
            try await engine.imageCheck(ofStack: stack, asks: true)
        }
        if json { Console.data(try DockerJSON.text(check, pretty: true)) } else { check.lines.forEach(Console.row) }
        let faults = Dictionary(grouping: check.Services.filter { $0.Error != nil }) { $0.Error ?? "" }
        if faults.isEmpty { return }
        let lines = faults.map { "  \($0.value.map(\.Name).joined(separator: ", ")): \($0.key)" }.sorted()
        throw CommandFailure((["these services were not checked, or only in part:"] + lines).joined(separator: "\n"))
    }
}

extension ImageCheck {
    /// The text of `stack outdated`. Pure.
    var lines: [String] {
        func short(_ digest: String?) -> String { String(digest?.split(separator: ":").last?.prefix(12) ?? "") }
        let outdated = Services.filter { $0.NewerDigest != nil || !$0.NewerImages.isEmpty }
        let unchecked = Services.filter { $0.NewerDigest == nil && $0.Skipped != nil }
        var notes = unchecked.map { "Updates skip \($0.Name): \($0.SkippedBecause ?? "")." }
        notes += Services.filter(\.TooManyTags).map { "\($0.Image) has too many tags to look for newer ones." }
        notes += Services.filter { !$0.TooManyTags }.compactMap { row in
            row.UncomparedBecause.map { "Cannot compare \(row.Image) of \(row.Name) with other tags: \($0)." }
        }
        guard !outdated.isEmpty else {
            let isComplete = Services.allSatisfy { $0.Error == nil && $0.UncomparedBecause == nil && !$0.TooManyTags }
            return (isComplete ? ["No service has a newer image."] : []) + notes
        }
        let rows = outdated.map { row -> [String] in
            let tags = row.NewerImages.compactMap { $0.split(separator: ":").last }.joined(separator: ", ")
            return [row.Name, row.Image, short(row.RunningDigest), short(row.NewerDigest), tags, row.AutoUpdate ?? ""]
        }
        let titles = ["SERVICE", "IMAGE", "RUNNING", "NEWER IMAGE", "NEWER TAGS", "AUTO-UPDATE"]
        let free = Dictionary(grouping: outdated.filter { $0.CanUpdate && $0.Skipped == nil }) { $0.Stack ?? "" }
        let ways = free.values.map { "To take the newer images: " + $0[0].command(updating: $0) }.sorted()
        return TextTable(rows: [titles] + rows).lines(width: nil) + [""] + ways + outdated.flatMap(\.remedies) + notes
    }
}

extension ImageCheck.Service {
    fileprivate func command(updating services: [Self]) -> String {
        (["swarmctl", "stack", "update", Stack ?? ""] + services.map(\.Name)).shellLine
    }

    fileprivate var remedies: [String] {
        var (images, lines) = (Array(NewerImages.filter { $0 != NewMajorImage }.prefix(1)), [String]())
        if let digest = NewerDigest, Stack == nil || Skipped == "pinned" {
            images.insert("\(Image)@\(digest)", at: 0)
        } else if let reason = SkippedBecause {
            let way = CanUpdate ? " To take it all the same: " + command(updating: [self]) : ""
            lines = ["Automatic updates skip \(Name): \(reason).\(way)"]
        }
        for image in images {
            let update = Remedy.setImage.line(image, Name)
            lines.append("To move \(Name) on" + (Stack == nil ? ": \(update)" : ", deploy it with: image: \(image)"))
        }
        return lines + [NewMinorWarning, NewMajorWarning].compactMap { $0.map { "\(Name): \($0)" } }
    }
}
