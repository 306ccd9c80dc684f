import Foundation
import Testing

/// A row of the table in docs/cluster/recovery.md, and a stack to which it happens. Its volume starts on n2.
struct BadDay {
    enum Row: String, CaseIterable {
        case nodeLost = "the node is lost; there is a standby copy"
        case secondNodeLost = "the node that took over is lost too, and the first is back"
        case shutdown = "the node was shut down while that of the copy was away"
        case diskWithCopy = "the disk is lost; there is a standby copy"
        case diskWithBackup = "the disk is lost; there is a backup"
        case diskAlone = "the disk is lost; there is nothing else"
        case diskUnmounted = "the disk was not mounted"
        case renamed = "a [protected](../data/volumes.md#protected-volumes) volume has a new name in the stack"
        case mistake = "rows were deleted by mistake"
        case managersRestored = "the managers were [restored](#backup-and-restore) from before a move"
    }

    /// The cells of each row.
    static func table() throws -> [[String]] {
        let lines = try String(contentsOfFile: "docs/cluster/recovery.md", encoding: .utf8)
            .components(separatedBy: "\n")
        return lines.drop { !$0.hasPrefix("| what happened") }.dropFirst(2).prefix { $0.hasPrefix("|") }
            .map { $0.split(separator: "|").map { $0.trimmingCharacters(in: .whitespaces) } }
    }

    let lab: Lab
    let name: String
    private let isSticky: Bool

    var service: String { "\(name)_db" }
    var volume: String { "\(name)_data" }
    /// Each task appends its node and the data that it finds.
    private var starts: String { "\(lab.folder)/\(name).starts" }

    /// - Parameter keys: those of the volume, in flow style.
    init(_ name: String, keys: String = "", isSticky: Bool = false) throws {
        self.isSticky = isSticky
        (lab, self.name) = (try #require(Lab.current), name)
        try lab.waitUntil("all nodes are ready", seconds: 60) {
            try lab.on("n1", "node", "ls", "--format", "{{.Status}}") == "Ready\nReady\nReady"
        }
        try lab.script("n2", "touch \(starts); swarmctl volume create \(volume)")
        try write("first")
        try lab.waitUntil("the manager knows the volume") {
            try lab.api("n1", "/swarm/volumes?detail=stored").contains(volume)
        }
        let result = try deploy(volume: "data", keys: keys)
        try #require(result.status == 0, "\(result.errors)")
        try expectStarts("n2 first")
        if keys.contains("x-standby") {
            try lab.waitUntil("the copy is complete", seconds: 60) {
                try lab.on("n1", "volume", "ls", "--cluster", "--filter", "name=\(volume)")
                    .contains("standby on n3, as of")
            }
        }
    }

    func deploy(volume: String, keys: String = "") throws -> Command.Result {
        let text = """
            services:
              db:
                image: box:1
                init: true
                \(isSticky ? "x-sticky: true" : "")
                hostname: '{{.Node.Hostname}}'
                command: [sh, -c, 'echo $$(hostname) $$(cat /data/mark || echo empty) >>/starts; exec sleep 9999']
                volumes: ['\(volume):/data', '\(starts):/starts']
                deploy: {placement: {constraints: [node.role==worker]}, restart_policy: {delay: 1s}}
            volumes: {\(volume): {\(keys)}}
            """
        let file = "\(lab.folder)/\(name).yml"
        try text.write(toFile: file, atomically: true, encoding: .utf8)
        return try lab.exec("n1", ["swarmctl", "stack", "deploy", "-q", "--resolve-image", "never", "-c", file, name])
    }

    func write(_ mark: String, on node: String = "n2") throws {
        try lab.script(node, "echo \(mark) >\(Lab.data(volume))/mark")
    }

    /// Restarts n2 after a script has run in the folder of its volumes.
    func restart(after script: String) throws {
        try lab.crash("n2")
        try lab.script("n2", "cd \(Lab.volumesFolder); \(script)")
        try lab.lab("start", "n2")
    }

    /// Waits for the row's text in `service ps`, and runs its commands with the placeholders taken from there.
    func follow(_ row: Row) throws {
        let cells = try #require(try Self.table().first { $0[0] == row.rawValue })
        func code(_ cell: String) -> [String] {
            cell.replacingOccurrences(of: "shop_", with: "\(name)_").components(separatedBy: "`").enumerated()
                .filter { $0.offset % 2 == 1 }.map(\.element)
        }
        let sign = try #require(code(cells[1]).first)
        var seen = ""
        try lab.waitUntil("service ps says: \(sign)", seconds: 90) {
            let result = try lab.exec("n1", ["swarmctl", "service", "ps", "--no-trunc", service])
            seen = result.output + result.errors
            return seen.contains(sign)
        }
        let words = seen.split(whereSeparator: \.isWhitespace).map(String.init)
        let values = [
            "n2/ASIDE": words.first { $0.hasPrefix("n2/\(volume)-aside-") },
            "ID": words.drop { $0 != "--backup" }.dropFirst().first,
        ].compactMapValues { $0 }
        for command in code(cells[2]) where command.hasPrefix("swarmctl ") {
            try lab.script("n1", command.components(separatedBy: " ").map { values[$0] ?? $0 }.joined(separator: " "))
        }
    }

    /// Expects how the tasks so far have begun. A task that began like its predecessor is left out.
    func expectStarts(_ endings: String..., sourceLocation: SourceLocation = #_sourceLocation) throws {
        var found: [Substring] = []
        try lab.waitUntil("tasks have begun with \(endings)", seconds: 60) {
            found = try String(contentsOfFile: starts, encoding: .utf8).split(separator: "\n")
                .reduce(into: []) { if $0.last != $1 { $0.append($1) } }
            return found.count >= endings.count
        }
        let isExpected = found.elementsEqual(endings) { $0.hasSuffix($1) }
        #expect(isExpected, "\(found)", sourceLocation: sourceLocation)
    }

    func remove() throws { try lab.on("n1", "stack", "rm", name) }
}
