import LaunchProtocol
import LinuxSystem
import Primitives

/// An exec: an additional program in the container, from the request to its exit.
final class Program {
    enum Purpose {
        /// The output is collected and returned in the reply after the exit.
        case answer(Collection)
        /// The program's streams are passed to the daemon.
        case streams([SharedDescriptor])
        /// A terminal with no client; its output is discarded.
        case unseen
    }

    /// Collects a program's output, with a size limit and a timeout.
    final class Collection {
        /// Nil after EOF.
        private(set) var pipe: SharedDescriptor?
        let deadline: Instant?
        private let maximumBytes: Int
        private(set) var bytes: [UInt8] = []
        private(set) var wasCut = false
        var timedOut = false

        init(_ pipe: consuming OwnedDescriptor, _ request: ExecRequest) {
            self.pipe = SharedDescriptor(pipe)
            deadline =
                request.timeoutMilliseconds == 0
                ? nil : Clock.now + .milliseconds(Int64(request.timeoutMilliseconds))
            maximumBytes = min(Int(request.outputBytesMax), LaunchLimits.execOutputBytesMax)
        }

        /// Returns false if no data is available, or at EOF.
        func read() -> Bool {
            guard let pipe, let read = try? pipe.descriptor.read(upTo: SupervisorLimits.pipeReadBytes) else {
                return false
            }
            if read.isEmpty {
                // Close the pipe, or epoll would report it as readable endlessly.
                self.pipe = nil
                return false
            }
            let room = maximumBytes - bytes.count
            bytes += read.prefix(room)
            if read.count > room { wasCut = true }
            return true
        }
    }

    let waiter: Monitor.Waiter
    var purpose: Purpose
    /// The process that enters the container and forks the program.
    let helper: ForkedChild
    /// Open until the program runs or has reported a failure.
    var channel: MessageSocket?
    /// The program's pid; 0 until the helper has forked it.
    var pid: Int32 = 0
    var descriptor: SharedDescriptor?
    var failure: LaunchFailure?
    /// Whether the daemon has been told that the program runs.
    var isReported = false
    /// The master side of a terminal with no client.
    var unseenTerminal: SharedDescriptor?

    init(
        _ purpose: Purpose, waiter: Monitor.Waiter, helper: consuming ForkedChild, channel: consuming MessageSocket
    ) {
        self.purpose = purpose
        self.waiter = waiter
        self.helper = helper
        self.channel = consume channel
    }

    var collection: Collection? {
        if case .answer(let collection) = purpose { collection } else { nil }
    }
}
