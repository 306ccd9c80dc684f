/// The parsed command line.
enum Request: Equatable {
    case seeds(first: UInt64, count: UInt64, stopsAtFailure: Bool)
    case one(seed: UInt64, faultSeconds: Int?, script: String?, isTraced: Bool, mutant: String?)
    case kinds(count: UInt64)
    case history(path: String)
    /// Runs a share of the seeds for the parent process.
    case worker(first: UInt64, count: UInt64)
    case help
}

struct UsageError: Error {
    let description: String
}

extension Request {
    static let usage = """
        usage: simulator --seeds COUNT [--first SEED]   run that many seeds, on all processors
                         [--until-failure]              end at the first one that fails
               simulator SEED                           run one seed
               simulator --trace SEED                   run one seed and tell its story
                         [--fault-seconds N]            with a phase of faults of that length
                         [--script FILE]                with these steps instead of random faults
                         [--mutant NAME]                with a deliberate bug, in the build of `make simulate-mutants`
               simulator --kinds COUNT                  list the first seeds, each with what it is about
               simulator --history FILE                 check that a real cluster's history is linearizable

        Exit codes: 0 all is well, 1 something happened that must never happen, 2 something did not happen that must
        happen when nothing fails any more, 3 a fault, a directive or a checker's case did not occur in 1,000 seeds or
        more, 4 the program itself crashed, 64 wrong arguments, 65 an unreadable history, 71 the system gives no process
        or pipe for a worker.
        """

    init(_ arguments: [String]) throws(UsageError) {
        var first: UInt64?
        var count: UInt64?
        var seed: UInt64?
        var isTraced = false
        var isWorker = false
        var faultSeconds: Int?
        var stopsAtFailure = false
        var mutant: String?
        var script: String?
        var rest = arguments[...]
        func number(_ name: String) throws(UsageError) -> UInt64 {
            guard let text = rest.popFirst(), let value = UInt64(text) else {
                throw UsageError(description: "\(name) needs a number")
            }
            return value
        }
        while let argument = rest.popFirst() {
            switch argument {
            case "--help", "-h":
                self = .help
                return
            case "--seeds": count = try number(argument)
            case "--first": first = try number(argument)
            case "--kinds":
                guard arguments.count == 2 else { throw UsageError(description: "--kinds takes only a number") }
                self = .kinds(count: try number(argument))
                return
            case "--history":
                guard arguments.count == 2, let path = rest.popFirst() else {
                    throw UsageError(description: "--history takes only a file")
                }
                self = .history(path: path)
                return
            case "--mutant":
                mutant = rest.popFirst()
                if mutant == nil { throw UsageError(description: "--mutant needs a name") }
            case "--script":
                script = rest.popFirst()
                if script == nil { throw UsageError(description: "--script needs a file") }
            case "--worker": isWorker = true
            case "--fault-seconds": faultSeconds = Int(clamping: try number(argument))
            case "--until-failure": stopsAtFailure = true
            case "--trace":
                isTraced = true
                seed = try number(argument)
            default:
                guard let value = UInt64(argument), seed == nil else {
                    throw UsageError(description: "\(argument) is not known")
                }
                seed = value
            }
        }
        switch (seed, count) {
        case (let seed?, nil):
            if stopsAtFailure || isWorker || first != nil {
                throw UsageError(description: "--until-failure and --first are for several seeds")
            }
            self = .one(seed: seed, faultSeconds: faultSeconds, script: script, isTraced: isTraced, mutant: mutant)
        case (nil, let count?):
            if mutant != nil { throw UsageError(description: "--mutant is for one seed") }
            if script != nil { throw UsageError(description: "--script is for one seed") }
            if faultSeconds != nil { throw UsageError(description: "--fault-seconds is for one seed") }
            self =
                isWorker
                ? .worker(first: first ?? 1, count: count)
                : .seeds(first: first ?? 1, count: count, stopsAtFailure: stopsAtFailure)
        default: throw UsageError(description: "either a seed or --seeds")
        }
    }
}
