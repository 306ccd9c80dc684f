import ArgumentParser
import CommandSupport
import DockerSchema
import FoundationEssentials
import Glibc
import Operations
import SwarmClient

struct PSCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "ps", abstract: "List containers of this node",
        discussion: """
            EXAMPLES
              swarmctl ps -a
              swarmctl ps --filter status=exited --format '{{.Names}}: {{.Status}}'
            """, aliases: ["ls", "list"])

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @Flag(name: .shortAndLong, help: "Show stopped containers too") var all = false
    @Flag(name: .shortAndLong, help: "Show only the newest container, running or not") var latest = false
    @Option(
        name: [.customShort("n", allowingJoined: true), .long],
        help: "Show this many of the newest containers, running or not")
    var last: Int?
    @Flag(name: .shortAndLong, help: "Show the size of containers' files") var size = false
    @Option(
        name: .shortAndLong,
        help: "Filter by KEY=VALUE: status, name, id, label, ancestor, health and others; repeatable")
    var filter: [String] = []

    func run(_ engine: EngineClient) async throws {
        let showsSize = try size || PSCommand.names("Size", in: output.format)
        var query = try EngineClient.filters(parsing: filter)
        if all { query.append(("all", "1")) }
        if let count = latest ? 1 : last, count > 0 { query.append(("limit", "\(count)")) }
        if showsSize { query.append(("size", "1")) }
        let containers = try await engine.get(["containers", "json"], query, as: [Docker.ContainerSummary].self)
        let now = Int64(Date().timeIntervalSince1970)
        var listing = Listing(
            columns: [
                ("CONTAINER ID", "ID"), ("IMAGE", "Image"), ("COMMAND", "Command"), ("CREATED", "RunningFor"),
                ("STATUS", "Status"), ("PORTS", "Ports"), ("NAMES", "Names"),
            ], rows: containers.map { $0.fields(now: now, isWhole: output.isWhole) })
        listing.labels = containers.map(\.Labels)
        // Tasks of one slot have the same short name.
        listing.hasTaskNames = containers.contains { $0.Labels["com.docker.swarm.task.id"] != nil }
        listing.needsID = listing.hasTaskNames
        if size { listing.columns.append(("SIZE", "Size")) }
        try listing.print(output)
    }

    /// Whether the format uses the field. Sizes are slow to compute, so they are requested only if shown.
    private static func names(_ field: String, in format: String?) throws -> Bool {
        guard let format, format != "json" else { return false }
        return try Template(format).fields.contains(field)
    }
}

extension Docker.ContainerSummary {
    /// The fields available to `--format`, as in Docker's client.
    func fields(now: Int64, isWhole: Bool) -> [String: String] {
        let names = Names.map { $0.hasPrefix("/") ? String($0.dropFirst()) : $0 }
        // Names with a slash are links of other containers.
        let own = names.filter { isWhole || !$0.contains("/") }
        let mounts = Mounts.map { mount in
            Self.cut(mount.Name.flatMap { $0.isEmpty ? nil : $0 } ?? mount.Source, 15, isWhole)
        }
        let written = Humanize.size(SizeRw ?? 0)
        let total = SizeRootFs.map { $0 > 0 ? " (virtual \(Humanize.size($0)))" : "" } ?? ""
        return [
            "ID": Id.shortID(isWhole), "Names": own.joined(separator: ","), "Image": image(isWhole),
            "Command": Self.quoted(Self.cut(Command, 20, isWhole)),
            "CreatedAt": Self.time(Created),
            "RunningFor": Humanize.duration(.seconds(now - Created)) + " ago",
            "Ports": PublishedPortText.text(Ports),
            "State": State, "Status": Status, "Size": written + total, "Labels": LabelText.text(Labels),
            "Mounts": mounts.joined(separator: ","),
            "LocalVolumes": String(Mounts.filter { $0.Driver == "local" }.count),
            "Networks": NetworkSettings.Networks.keys.sorted().joined(separator: ","),
        ]
    }

    private func image(_ isWhole: Bool) -> String {
        guard !Image.isEmpty else { return "<no image>" }
        guard !isWhole else { return Image }
        guard Image.hasPrefix("sha256:") else { return ImageText.withoutDigest(Image) }
        return String(Image.dropFirst("sha256:".count)).shortID(false)
    }

    private static func cut(_ text: String, _ count: Int, _ isWhole: Bool) -> String {
        isWhole || text.count <= count ? text : text.prefix(count - 1) + "…"
    }

    private static func quoted(_ text: String) -> String {
        let escaped = text.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"").replacing("\n", with: "\\n")
        return "\"\(escaped)\""
    }

    /// Formats a Unix time in the local time zone: `2026-01-31 12:00:00 +0100 CET`.
    static func time(_ seconds: Int64) -> String {
        var time = time_t(seconds)
        var parts = tm()
        localtime_r(&time, &parts)
        var text = [CChar](repeating: 0, count: 64)
        let count = strftime(&text, text.count, "%Y-%m-%d %H:%M:%S %z %Z", &parts)
        return String(decoding: text.prefix(count).map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}
