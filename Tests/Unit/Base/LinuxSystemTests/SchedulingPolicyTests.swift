import Glibc
import Primitives
import Synchronization
import Testing

@testable import LinuxSystem

/// Each test runs on a new thread, because test threads are shared. The suite is serialized, because one test changes
/// all threads.
@Suite(.serialized) struct SchedulingPolicyTests {
    private func onThread<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
        try await withCheckedThrowingContinuation { continuation in
            do {
                // Resuming may start a thread of Swift's pool, which inherits the policy. So resume from a thread other
                // than the tested one.
                try SystemThread.start(name: "outer") {
                    let result = Mutex<Result<Value, any Error>>(.failure(Errno.timedOut))
                    let isKnown = ThreadSignal()
                    let outcome = Result {
                        try SystemThread.start(name: "policy") {
                            result.withLock { $0 = Result { try body() } }
                            isKnown.set()
                        }
                        isKnown.wait(until: Clock.now + .seconds(60))
                        return try result.withLock { $0 }.get()
                    }
                    continuation.resume(with: outcome)
                }
            } catch { continuation.resume(throwing: error) }
        }
    }

    @Test func aThreadSwitchesToBatchPolicyAndBack() async throws {
        let found = try await onThread {
            [SchedulingPolicy.batch, .normal].map { policy in
                policy.apply()
                return sched_getscheduler(0)
            }
        }
        #expect(found == [SchedulingPolicy.batch.rawValue, SchedulingPolicy.normal.rawValue])
    }

    @Test func theNormalPolicyIsAppliedToOtherThreadsOfTheProcess() async throws {
        let found = try await onThread {
            SchedulingPolicy.batch.apply()
            let isDone = ThreadSignal()
            try SystemThread.start(name: "other") {
                try? SchedulingPolicy.normal.applyToProcess()
                isDone.set()
            }
            isDone.wait(until: Clock.now + .seconds(60))
            return sched_getscheduler(0)
        }
        #expect(found == SchedulingPolicy.normal.rawValue)
    }

    @Test func aPolicyChosenByTheUserIsKept() async throws {
        let idle: Int32 = 5
        let found = try await onThread {
            var parameters = sched_param()
            sched_setscheduler(0, idle, &parameters)
            SchedulingPolicy.batch.apply()
            return sched_getscheduler(0)
        }
        #expect(found == idle)
    }

    @Test func newThreadsAndProcessesDoNotInheritTheBatchPolicy() async throws {
        let (thread, program) = try await onThread {
            SchedulingPolicy.batch.apply()
            let found = Atomic<Int32>(-1)
            let isKnown = ThreadSignal()
            try SystemThread.start(name: "inner") {
                found.store(sched_getscheduler(0), ordering: .relaxed)
                isKnown.set()
            }
            isKnown.wait(until: Clock.now + .seconds(60))
            return (found.load(ordering: .relaxed), try policyOfAProgram())
        }
        #expect(thread == SchedulingPolicy.normal.rawValue)
        #expect(program == SchedulingPolicy.normal.rawValue)
    }
}

/// The scheduling policy of a `cat` that this thread starts: field 41 of proc_pid_stat(5).
private func policyOfAProgram() throws -> Int32? {
    let pipe = try Pipe()
    let output = pipe.reading
    let input = pipe.writing
    let null = try File.open("/dev/null", O_RDONLY)
    let pid = try ChildProcess.spawn(
        File.open("/bin/cat", O_RDONLY), arguments: ["cat", "/proc/self/stat"], environment: [],
        descriptors: [null.number, input.number, null.number])
    try input.close()
    let fields = String(decoding: try output.readAll(maximumBytes: 4_096), as: UTF8.self).split(separator: " ")
    _ = try ChildProcess.wait(pid)
    return fields.count > 40 ? Int32(fields[40]) : nil
}
