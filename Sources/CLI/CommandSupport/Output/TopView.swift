import ArgumentParser
package import Operations
import SwarmClient

/// The cluster view of `swarmctl top`, with the selected subject and order. Pure.
package struct TopView: Hashable, Sendable {
    package enum Subject: String, CaseIterable, ExpressibleByArgument, Sendable {
        case node, service, task
    }

    private(set) var subject: Subject
    private(set) var order: ClusterUsage.Order

    package init(_ subject: Subject, by order: ClusterUsage.Order = .cpu) {
        self.subject = subject
        self.order = order
    }

    /// - Returns: false if the user quits.
    mutating func press(_ key: UInt8) -> Bool {
        switch key {
        case UInt8(ascii: "c"): order = .cpu
        case UInt8(ascii: "m"): order = .memory
        case UInt8(ascii: "n"): order = .network
        case UInt8(ascii: "a"): order = .name
        case UInt8(ascii: "o"): subject = .node
        case UInt8(ascii: "s"): subject = .service
        case UInt8(ascii: "t"): subject = .task
        // 3 and 4 are Ctrl-C and Ctrl-D, which the terminal does not handle in raw mode.
        case UInt8(ascii: "q"), 3, 4: return false
        default: break
        }
        return true
    }

    /// - Parameter isLive: whether there is an earlier sample, so that I/O is shown per second.
    func listing(of usage: ClusterUsage, isWhole: Bool, isLive: Bool) -> Listing {
        let traffic =
            isLive
            ? [("NET I/O /S", "NetRate"), ("BLOCK I/O /S", "BlockRate")]
            : [("NET I/O", "NetIO"), ("BLOCK I/O", "BlockIO")]
        switch subject {
        case .node:
            return Listing(
                columns: [
                    ("NODE", "Name"), ("TASKS", "Tasks"), ("CPU %", "CPUPerc"), ("MEM USAGE / TOTAL", "MemUsage"),
                    ("MEM %", "MemPerc"),
                ] + traffic, rows: usage.machines(by: order), key: "Name")
        case .service:
            return Listing(
                columns: [("SERVICE", "Name"), ("TASKS", "Tasks"), ("CPU %", "CPUPerc"), ("MEM USAGE", "Memory")]
                    + traffic + [("PIDS", "PIDs")], rows: usage.services(by: order), key: "Name")
        case .task:
            return Listing(
                columns: [
                    ("NAME", "Name"), ("NODE", "Node"), ("CPU %", "CPUPerc"), ("MEM USAGE / LIMIT", "MemUsage"),
                    ("MEM %", "MemPerc"),
                ] + traffic + [("PIDS", "PIDs")], rows: usage.rows(by: order, isWhole: isWhole), hasTaskNames: true)
        }
    }

    /// Renders the nodes, followed by the selected subject.
    ///
    /// - Parameters:
    ///   - width: the terminal's columns.
    ///   - height: the terminal's rows. Nodes get a third of them, to leave room for the rest.
    func screen(of usage: ClusterUsage, width: Int?, height: Int?) throws -> [String] {
        let keys = "sort: c cpu, m memory, n network, a name   show: o nodes, s services, t tasks   q quit"
        let output = try OutputOptions.with()
        let chosen = try listing(of: usage, isWhole: false, isLive: true).lines(output, width: width)
        // Problems come first, so that a long list does not hide them.
        let head = usage.gaps + [width.map { String(keys.prefix($0)) } ?? keys]
        guard subject != .node else { return head + chosen }
        var lines = try TopView(.node, by: order).listing(of: usage, isWhole: false, isLive: true).lines(
            output, width: width)
        let room = max(CommandLimits.topNodes, (height ?? .max) / 3)
        if lines.count > room + 1 { lines = lines.prefix(room) + ["… \(lines.count - room) more: press o"] }
        return head + lines + [""] + chosen
    }
}
