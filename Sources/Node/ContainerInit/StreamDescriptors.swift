import Glibc
import LinuxSystem

/// Maps the supervisor's descriptors to a program's standard streams 0, 1 and 2.
struct StreamDescriptors {
    /// Descriptor numbers in the supervisor; nil stands for the container's /dev/null or its terminal.
    var input: Int32?
    var output: Int32?
    var error: Int32?

    static let channel: Int32 = 3
    static let users: Int32 = 4
    /// Higher than all reserved descriptor numbers.
    private static let firstFree: Int32 = 16

    /// Moves the streams to 0 to 2, the channel to 3 and the user namespace to 4, and closes all other descriptors.
    func take(channel: borrowing MessageSocket, users: ContainerUsers?) throws(Errno) {
        let wanted: [(Int32?, Int32)] = [
            (input, Int32(0)), (output, 1), (error, 2), (channel.descriptor.number, StreamDescriptors.channel),
            (users?.namespace.descriptor.number, StreamDescriptors.users),
        ]
        // Duplicate all sources first, so that dup2 cannot overwrite one that is still needed.
        var copies: [(from: Int32, to: Int32)] = []
        for (source, target) in wanted {
            guard let source else { continue }
            let copy = fcntl(source, F_DUPFD_CLOEXEC, StreamDescriptors.firstFree)
            if copy == -1 { throw Errno.current }
            copies.append((copy, target))
        }
        for copy in copies where dup2(copy.from, copy.to) == -1 { throw Errno.current }
        try CurrentProcess.closeDescriptors(from: UInt32(users == nil ? Self.channel : Self.users) + 1)
        try CurrentProcess.closeDescriptorsOnExec(from: UInt32(StreamDescriptors.channel))
        CurrentProcess.resetSignals()
    }

    /// The numbers of the streams that are pipes.
    var pipes: [Int32] {
        [(input, Int32(0)), (output, 1), (error, 2)].compactMap { $0 == nil ? nil : $1 }
    }

    /// The numbers of the streams that are not pipes.
    var others: [Int32] { [0, 1, 2].filter { !pipes.contains($0) } }
}

/// The program's ends of its pipes, held until the child has inherited them.
struct ProgramPipes {
    var input: SharedDescriptor?
    var output: SharedDescriptor?
    var error: SharedDescriptor?

    var streams: StreamDescriptors {
        StreamDescriptors(
            input: input?.descriptor.number, output: output?.descriptor.number, error: error?.descriptor.number)
    }
}

extension PseudoTerminal {
    /// Makes the terminal the standard streams and controlling terminal of this process, which must be a session
    /// leader.
    func becomeStreams() throws(Errno) {
        for number in Int32(0)...2 { try terminal.duplicate(onto: number) }
        try Terminal.control(by: terminal)
    }
}
