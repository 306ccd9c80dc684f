import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import StackClient
import SwarmClient
import Synchronization

struct VolumeMoveCommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "move", abstract: "Move a volume and its tasks to another node",
        discussion: """
            The data is copied while the tasks run. Then they stop, the rest is copied, and they start on the other \
            node. Volumes that those tasks also use go along. The former node keeps an old copy for a day.

            EXAMPLE: swarmctl volume move shop_data n3
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the volume; NODE/NAME if several nodes have that name") var volume: String
    @Argument(help: "Name or ID of the node to move it to, or self") var node: String?
    @Option(help: "Limit the copy to this many bytes per second while the tasks run, such as 20M") var bwlimit: String?
    @Flag(name: .shortAndLong, help: "Do not wait for the move to end") var detach = false
    @Flag(name: .shortAndLong, help: "If the volume's node is down, take the standby copy, however old it is")
    var force =
        false
    @Flag(help: "Cancel the volume's move") var cancel = false

    func validate() throws {
        if cancel, node != nil || bwlimit != nil || detach || force {
            throw ValidationError("--cancel takes only the name of the volume")
        }
        if !cancel, node == nil { throw ValidationError("name the node to move \(volume) to") }
    }

    func run(_ engine: EngineClient) async throws {
        guard let node else {
            try await engine.send("POST", ["swarm", "volumes", "cancel"], [("volume", volume)])
            return Console.line(volume)
        }
        let target = try await engine.nodeName(node)
        var query = [("volume", volume), ("to", target)]
        if let bwlimit { query.append(("bwlimit", String(try FlagValue.bytes(bwlimit)))) }
        if force { query.append(("force", "true")) }
        func post(_ query: [(String, String)]) async throws -> MoveWatch {
            MoveWatch(try await engine.post(["swarm", "volumes", "move"], query))
        }
        let trial = try await post(query + [("dry-run", "true")])
        if trial.move.Phase == .finished, trial.move.SourceID == trial.move.TargetID {
            return Console.line("The \(trial.subject) is on \(trial.move.Target) already")
        }
        let namesakes = try await engine.clusterVolumes(named: trial.move.Volumes)
        for line in trial.announcement + trial.asideNotices(namesakes) { Console.line(line) }
        let watch = try await post(query)
        if detach { return Console.line("The move has begun: \(watch.advice)") }
        try await follow(watch, engine)
        Console.line("Moved \(watch.subject) to \(watch.move.Target)")
    }

    private final class Advice: Sendable {
        let text = Mutex("")
    }

    private func follow(_ first: MoveWatch, _ engine: EngineClient) async throws {
        var (watch, printer, shownFault) = (first, ProgressPrinter(isQuiet: false), String?.none)
        let advice = Advice()
        advice.text.withLock { $0 = first.advice }
        let interruption = await CommandInterruption {
            "interrupted, but the move goes on: " + advice.text.withLock { $0 }
        }
        defer {
            interruption.end()
            printer.end()
        }
        let start = ContinuousClock.now
        while true {
            let (verdict, fault) = try await poll(&watch, engine, at: .now - start)
            advice.text.withLock { [watch] in $0 = watch.advice }
            if verdict == .done { return }
            if case .failed(let reason) = verdict { throw CommandFailure(reason) }
            if let fault, fault != shownFault {
                printer.end()
                printer = ProgressPrinter(isQuiet: false)
                Console.error("WARNING: \(fault); trying again")
            }
            shownFault = fault
            printer.show(watch.line(hasAmounts: Console.isTerminal), problems: [])
            try await Task.sleep(for: .milliseconds(CommandLimits.movePollMilliseconds))
        }
    }

    private func poll(
        _ watch: inout MoveWatch, _ engine: EngineClient, at time: Duration
    ) async throws -> (verdict: MoveWatch.Verdict, fault: String?) {
        do {
            let filters = try EngineClient.filters([("transfer", watch.move.ID)])
            if let record = try await engine.clusterVolumes(Console.isTerminal ? .users : .stored, filters).Transfers
                .first
            {
                return (watch.note(record, at: time), record.Fault)
            }
            return (watch.verdict(among: try await engine.clusterVolumes(named: watch.move.Volumes).Volumes), nil)
        } catch let failure as CommandFailure {
            // A move outlasts elections and restarts of this daemon.
            return (watch.note(fault: failure.message, at: time), failure.message)
        }
    }
}

extension EngineClient {
    /// The names are patterns, so the list may have other volumes too.
    fileprivate func clusterVolumes(named names: [String]) async throws -> Docker.ClusterVolumeList {
        try await clusterVolumes(.stored, try EngineClient.filters(names.map { ("name", $0) }))
    }
}
