import FoundationEssentials
import Glibc
import Primitives
import Simulation

/// Exit codes from sysexits.h. Those for seed and campaign results are in ``CampaignReport``.
enum ExitCode {
    static let usage: Int32 = 64
    /// EX_DATAERR.
    static let data: Int32 = 65
    /// EX_OSERR.
    static let resources: Int32 = 71
}

func readScript(at path: String?) throws(UsageError) -> Script? {
    guard let path else { return nil }
    guard let data = try? Data(contentsOf: URL(filePath: path)) else {
        throw UsageError(description: "cannot read the script \(path)")
    }
    return Script(String(decoding: data, as: UTF8.self))
}

func runOne(_ seed: UInt64, faultSeconds: Int?, script: Script?, isTraced: Bool) -> Int32 {
    let story: ((String) -> Void)? = isTraced ? { print($0) } : nil
    let result = Simulation(seed: seed, faultSeconds: faultSeconds, script: script, story: story).run()
    if !isTraced { print("options: \(SimulationOptions(seed: seed, isScripted: script != nil))") }
    print("seed \(seed): \(Double(result.simulated) / 1_000_000) simulated seconds, digest \(result.digest)")
    switch result.violation {
    case nil:
        print("all is well")
        return 0
    case .safety(let text):
        print("safety: \(text)")
        return CampaignReport.Failure.safety.rawValue
    case .liveness(let text):
        print("liveness: \(text)")
        return CampaignReport.Failure.liveness.rawValue
    }
}

func checkHistory(at path: String) -> Int32 {
    do {
        let problem = try RecordedHistory(path: path).problem
        print(problem ?? "the history is linearizable")
        return problem == nil ? 0 : CampaignReport.Failure.safety.rawValue
    } catch {
        print("simulator: cannot read the history \(path): \((error as? UsageError)?.description ?? "\(error)")")
        return ExitCode.data
    }
}

func choose(mutant name: String) throws(UsageError) {
    #if MUTANTS
        Mutants.choose(name)
    #else
        throw UsageError(description: "this build has no mutants: `make simulate-mutants` makes one in .build/mutants")
    #endif
}

Invariants.configure(getenv(Invariants.variable).map { String(cString: $0) })

do throws(UsageError) {
    switch try Request(Array(CommandLine.arguments.dropFirst())) {
    case .help: print(Request.usage)
    case .worker(let first, let count): SeedRunner.run(first: first, count: count)
    case .history(let path): exit(checkHistory(at: path))
    case .kinds(let count):
        for seed in (0...count).dropFirst() { print(seed, SimulationOptions(seed: seed).kind.rawValue) }
    case .one(let seed, let faultSeconds, let path, let isTraced, let mutant):
        if let mutant { try choose(mutant: mutant) }
        let status: Int32 = runOne(
            seed, faultSeconds: faultSeconds, script: try readScript(at: path), isTraced: isTraced)
        #if MUTANTS
            if let mutant, !Mutants.wasReached { print("the run has not come to a mutant \(mutant)") }
        #endif
        exit(status)
    case .seeds(let first, let count, let stopsAtFailure):
        var campaign = Campaign(first: first, count: count, stopsAtFailure: stopsAtFailure)
        exit(campaign.run())
    }
} catch {
    print("simulator: \(error.description)\n\(Request.usage)")
    exit(ExitCode.usage)
}
