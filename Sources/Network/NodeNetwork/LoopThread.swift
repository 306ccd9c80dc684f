import LinuxSystem
import Primitives
import Synchronization

/// An event loop that handles commands and socket events on its own thread.
protocol ThreadLoop: SendableMetatype {
    associatedtype Command: Sendable

    mutating func on(_ command: Command, _ events: borrowing EventQueue)
    /// Nil waits until there is an event.
    func timeoutMilliseconds(now: Instant) -> Int32?
    mutating func onReady(_ event: EventQueue.Event, _ events: borrowing EventQueue, now: Instant)
    mutating func onTick(_ events: borrowing EventQueue, now: Instant)
}

/// A thread that runs a loop. The loop's event tokens must start at 1.
final class LoopThread<Loop: ThreadLoop>: Sendable {
    private enum Job: Sendable {
        case command(Loop.Command)
        case settle
        case stop
    }

    private let jobs = Mutex<[Job]>([])
    private let wakeUp: WakeUp
    private let events: EventQueue
    private let settled: Semaphore

    init() throws(Errno) {
        wakeUp = try WakeUp()
        events = try EventQueue()
        settled = try Semaphore()
        try events.add(wakeUp.descriptor, token: 0)
    }

    /// Starts the thread in the calling thread's network namespace.
    func start(name: String, _ loop: @escaping @Sendable () -> Loop) throws(Errno) {
        try SystemThread.start(name: name) { [self] in work(loop()) }
    }

    func post(_ command: Loop.Command) { give(.command(command)) }

    /// Returns when all commands posted so far are processed. Only one caller at a time may use it.
    func settle() throws(Errno) {
        give(.settle)
        try settled.wait()
    }

    func stop() { give(.stop) }

    private func give(_ job: Job) {
        jobs.withLock { $0.append(job) }
        wakeUp.signal()
    }

    private func takeJobs() -> [Job] {
        jobs.withLock { jobs in
            defer { jobs.removeAll() }
            return jobs
        }
    }

    private func work(_ first: Loop) {
        var loop = first
        while true {
            var waiting = 0
            for job in takeJobs() {
                switch job {
                case .command(let command): loop.on(command, events)
                case .settle: waiting += 1
                case .stop: return
                }
            }
            // Signal only after the jobs, and the resources that they hold, have been released.
            for _ in 0..<waiting { settled.signal() }
            guard let ready = try? events.wait(timeoutMilliseconds: loop.timeoutMilliseconds(now: Clock.now)) else {
                continue
            }
            let now = Clock.now
            for event in ready {
                if event.token == 0 { wakeUp.clear() } else { loop.onReady(event, events, now: now) }
            }
            loop.onTick(events, now: now)
        }
    }
}
