import Glibc
public import Primitives

extension ProcessIdentity {
    /// The identity of an existing process.
    public init(ofProcess pid: Int32) throws(Errno) {
        let text = try File.readText("/proc/\(pid)/stat")
        guard let fields = ProcessIdentity.fields(text), let startTime = UInt64(fields[19]) else {
            throw .invalidArgument
        }
        self.init(pid: pid, startTime: startTime)
    }

    /// Whether the process still runs. Unlike `kill(pid, 0)`, this is false for a zombie, which an orphan can be for
    /// seconds.
    public var isAlive: Bool {
        guard let text = try? File.readText("/proc/\(pid)/stat"), let fields = ProcessIdentity.fields(text) else {
            return false
        }
        return fields[19] == String(startTime) && fields[0] != "Z" && fields[0] != "X"
    }

    /// Sends a signal to exactly this process; `ESRCH` if it has exited.
    public func send(_ signal: Int32) throws(Errno) {
        // Open the pidfd before checking the identity, so that it cannot refer to another process.
        let descriptor = try Signal.openProcess(pid)
        guard isAlive else { throw .noSuchProcess }
        try Signal.send(signal, to: descriptor)
    }

    /// The fields from the state on. The name before them may contain spaces and parentheses.
    private static func fields(_ text: String) -> [Substring]? {
        guard let bracket = text.lastIndex(of: ")") else { return nil }
        let fields = text[text.index(after: bracket)...].split(separator: " ")
        return fields.count > 19 ? fields : nil
    }
}
