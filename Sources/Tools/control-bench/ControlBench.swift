import ArgumentParser
import ClusterWire
import Glibc
import LinuxSystem
import Primitives

/// Simulates many nodes without containers, to put load on the managers.
@main
struct ControlBench: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "control-bench",
        abstract:
            "Join a cluster as many nodes whose containers are made up, and measure what their managers tell them.",
        discussion: """
            Each node joins by itself, and has a connection and the agent of a real one. Once all have a session a line of JSON is
            printed. Then it reads commands, a line each, and ends with its input:

            mark [bytes]    forget the figures, and count times from now on; also the bytes of assignments, which is slower
            report [NODES]  print the figures since then, and how many tasks run on the first so many nodes

            EXAMPLE: control-bench --token SWMTKN-1-… --agents 1000
            """)

    @Option(help: "The token of workers, with the managers' addresses.") var token: String
    @Option(help: "How many nodes join.") var agents = 1000
    @Option(help: "How long a container takes to be prepared, to start and to end, each; in milliseconds.") var step =
        100
    @Option(help: "How many values the engine label `pool` has. Above 0, nodes also have addresses in the overlay.")
    var pools = 0

    func validate() throws {
        guard agents > 0, step > 0 else { throw ValidationError("--agents and --step must be above 0") }
        guard pools >= 0 else { throw ValidationError("--pools must not be negative") }
    }

    func run() async throws {
        CurrentProcess.configureInvariants()
        CurrentProcess.tuneHeaps(4, trimBytes: 8 << 20, mappedBytes: 4 << 20)
        // Each node needs a connection.
        try CurrentProcess.raiseOpenFiles()
        let token = try JoinToken(parsing: token)
        let score = Score()
        let begin = Clock.now
        let nodes = try await join(token, score)
        try await withThrowingTaskGroup(of: Void.self) { group in
            for node in nodes { group.addTask { await node.run() } }
            group.addTask { [step] in
                while true {
                    try await Task.sleep(for: .milliseconds(step))
                    for node in nodes { node.step() }
                }
            }
            while nodes.contains(where: { !$0.isConnected }) { try await Task.sleep(for: .milliseconds(20)) }
            print("{\"agents\":\(nodes.count),\"seconds\":\(rounded((Clock.now - begin).seconds))}")
            fflush(nil)
            try Commands(nodes: nodes, score: score).start()
            try await group.waitForAll()
        }
    }

    /// Limits the number of concurrent joins, because each costs a connection, a certificate and a write.
    private func join(_ token: JoinToken, _ score: Score) async throws -> [SimulatedNode] {
        try await withThrowingTaskGroup(of: SimulatedNode.self) { group in
            var joined: [SimulatedNode] = []
            for number in 0..<agents {
                if number >= BenchLimits.joinsAtOnce, let node = try await group.next() { joined.append(node) }
                group.addTask { try await SimulatedNode(joining: token, number: number, pools: pools, score) }
            }
            for try await node in group { joined.append(node) }
            return joined.sorted { $0.number < $1.number }
        }
    }
}

/// Handles commands from standard input on a dedicated thread, so that reading blocks no thread that runs the nodes.
private struct Commands: Sendable {
    let nodes: [SimulatedNode]
    let score: Score

    func start() throws(Errno) {
        try SystemThread.start(name: "commands") {
            while let line = readLine() {
                let words = line.split(separator: " ")
                switch words.first {
                case "mark": score.mark(at: Clock.now, countsBytes: words.last == "bytes")
                case "report":
                    let first = nodes.prefix(words.dropFirst().first.flatMap { Int($0) } ?? 0)
                    print(
                        score.json(
                            sessions: nodes.count(where: \.isConnected), running: running(nodes[...]),
                            runningOfFirst: running(first)))
                    fflush(nil)
                default:
                    print("{\"error\":\"the commands are mark [bytes] and report [NODES]\"}")
                    fflush(nil)
                }
            }
            exit(0)
        }
    }

    private func running(_ nodes: ArraySlice<SimulatedNode>) -> Int { nodes.reduce(0) { $0 + $1.running } }
}

enum BenchLimits {
    static let joinsAtOnce = 32
    /// Timeout for the admission of a node.
    static let joinSeconds: Int64 = 60
    /// Delay before a node tries another manager.
    static let sessionRetryDelay = Duration.milliseconds(250)
    /// The factor on each heartbeat period, as in a real node.
    static let jitter = 0.9...1.1
    /// Interval between checks of an agent's timers, such as the end of a drain. Each check scans all its tasks.
    static let look = Duration.seconds(1)
    /// Maximum queued messages per node; further ones are dropped.
    static let outgoingMessages = 10_000
}
