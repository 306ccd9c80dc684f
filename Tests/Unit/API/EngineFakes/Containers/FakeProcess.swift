import Glibc
import LinuxSystem
import Primitives

/// A container's program, run as an ordinary process of this machine without isolation.
struct FakeProcess: Sendable {
    let pid: pid_t

    /// - Parameter streams: its standard input, output and errors.
    /// - Throws: ``Failure`` with Docker's message if the program does not exist.
    init(_ arguments: [String], _ streams: [SharedDescriptor]) throws {
        let name = arguments.first ?? ""
        guard let folder = ["/usr/bin/", "/bin/"].first(where: { access($0 + name, X_OK) == 0 }), !name.isEmpty else {
            throw Failure(.invalidArgument, "exec: \"\(name)\": executable file not found in $PATH: unknown")
        }
        try self.init(folder + name, arguments, ["PATH=/usr/bin:/bin", "PS1=fake# "], streams)
    }

    init(_ path: String, _ arguments: [String], _ environment: [String], _ streams: [SharedDescriptor]) throws {
        pid = try ChildProcess.spawn(
            try File.open(path, O_RDONLY), arguments: arguments, environment: environment,
            descriptors: streams.map { $0.descriptor.number }, isSessionLeader: true)
    }

    /// Blocks until the process exits, and returns its exit code.
    func awaitEnd() -> Int32 { (try? ChildProcess.wait(pid).exitCode) ?? 255 }
}

/// Both ends of a terminal.
struct FakeTerminal: Sendable {
    let own: SharedDescriptor
    /// The program's end.
    let other: SharedDescriptor

    // TIOCSPTLCK and TIOCGPTPEER from linux/tty.
    private static let unlock: UInt = 0x4004_5431
    private static let openPeer: UInt = 0x5441

    init() throws {
        own = SharedDescriptor(try File.open("/dev/ptmx", O_RDWR | O_NOCTTY))
        var isLocked: Int32 = 0
        guard ioctl(own.descriptor.number, FakeTerminal.unlock, &isLocked) == 0 else { throw Errno.current }
        let number = ioctl(own.descriptor.number, FakeTerminal.openPeer, O_RDWR | O_NOCTTY | O_CLOEXEC)
        guard number >= 0 else { throw Errno.current }
        other = SharedDescriptor(OwnedDescriptor(adopting: number))
    }

    func resize(columns: UInt16, rows: UInt16) {
        try? Terminal.resize(own.descriptor, columns: columns, rows: rows)
    }
}

/// A pipe whose ends can have several owners.
struct SharedPipe {
    let reading: SharedDescriptor
    let writing: SharedDescriptor

    init() throws {
        let pipe = try Pipe()
        reading = SharedDescriptor(try pipe.reading.duplicate())
        writing = SharedDescriptor(try pipe.writing.duplicate())
    }
}

extension OwnedDescriptor {
    /// Closes the stream now, even if it has other owners. The descriptor number stays allocated and refers to
    /// /dev/null.
    func end() {
        shutdown(number, Int32(SHUT_RDWR))
        if let nothing = try? File.open("/dev/null", O_RDWR) { try? nothing.duplicate(onto: number) }
    }
}
