// Awaits of every kind within an actor. `isolation.py` compiles this file, optimized, with the settings of the project's modules, and
// runs it: where a method continues off its actor, `assertIsolated` ends the program.
import Glibc

/// Answers from a thread of its own, as `BlockingPool` does.
final class Pool: Sendable {
    // As in the programs, where it is too large for most callers: specialized, it forgets whose actor it has to return to.
    @inline(never)
    func run<Result: Sendable>(_ work: @escaping @Sendable () throws -> Result) async throws -> Result {
        try await withCheckedThrowingContinuation { (done: CheckedContinuation<Result, any Error>) in
            let job = Unmanaged.passRetained(Job { done.resume(with: Swift.Result { try work() }) })
            var thread = pthread_t()
            let error = pthread_create(
                &thread, nil,
                {
                    $0.map { Unmanaged<Job>.fromOpaque($0).takeRetainedValue().run() }
                    return nil
                }, job.toOpaque())
            guard error == 0 else { fatalError("pthread_create: \(error)") }
            pthread_detach(thread)
        }
    }
}

final class Job {
    let run: () -> Void
    init(_ run: @escaping () -> Void) { self.run = run }
}

struct Refused: Error {}

protocol Backend: Sendable {
    func answer(_ number: Int) async throws -> [Int]
}

final class Remote: Backend {
    let pool = Pool()

    @inline(never)
    func answer(_ number: Int) async throws -> [Int] {
        try await pool.run {
            usleep(200)
            if number < 0 { throw Refused() }
            return [number]
        }
    }
}

actor Owner {
    private let remote = Remote()
    private let backend: any Backend = Remote()
    private var count = 0

    private func add(_ numbers: [Int]) {
        assertIsolated("add")
        count += numbers.count
    }

    func returns(_ number: Int) async throws {
        let numbers = try await remote.answer(number)
        add(numbers)
        Optional(numbers).map { add($0) }
    }

    func throwsError() async {
        do { _ = try await remote.answer(-1) } catch { add([1]) }
        try? await remote.answer(-1).forEach { _ in }
        add([1])
    }

    func witness(_ number: Int) async throws { add(try await backend.answer(number)) }

    func closure(_ body: nonisolated(nonsending) () async throws -> [Int]) async rethrows { add(try await body()) }

    func group(_ number: Int) async throws {
        try await withThrowingTaskGroup(of: [Int].self) { group in
            for _ in 0..<3 { group.addTask { [remote] in try await remote.answer(number) } }
            for try await numbers in group { add(numbers) }
        }
        add([1])
    }

    func child(_ number: Int) async throws {
        async let numbers = remote.answer(number)
        add(try await numbers)
    }

    func all(_ number: Int) async throws -> Int {
        try await returns(number)
        await throwsError()
        try await witness(number)
        try await closure {
            let numbers = try await remote.answer(number)
            assertIsolated("closure")
            return numbers
        }
        try await group(number)
        try await child(number)
        return count
    }
}

@main
struct Isolation {
    static func main() async throws {
        let owner = Owner()
        try await withThrowingTaskGroup(of: Int.self) { group in
            for number in 0..<20 { group.addTask { try await owner.all(number) } }
            try await group.waitForAll()
        }
    }
}
