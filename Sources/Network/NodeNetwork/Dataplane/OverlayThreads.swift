import Glibc
public import Primitives

/// The number of data path threads. With a single one, no state is shared and no packets are passed between threads.
public enum OverlayThreads {
    /// The environment variable of `swarmd` that overrides the number. The network process inherits it.
    public static let variable = "SWARM_OVERLAY_THREADS"

    /// The configured number, or the default for this machine.
    public static let count = (try? asked()) ?? fitting(processors: sysconf(Int32(_SC_NPROCESSORS_ONLN)))

    /// The number from the environment, or nil if it is not set.
    public static func asked() throws(Failure) -> Int? {
        guard let text = getenv(variable).map({ String(cString: $0) }) else { return nil }
        return try number(text)
    }

    static func number(_ text: String) throws(Failure) -> Int {
        guard let number = Int(text), (1...DataplaneLimits.threads).contains(number) else {
            throw Failure(
                .invalidArgument, "\(variable)=\(text) is not a number of threads from 1 to \(DataplaneLimits.threads)")
        }
        return number
    }

    static func fitting(processors: Int) -> Int {
        min(max(processors / DataplaneLimits.processorsPerThread, 1), DataplaneLimits.threads)
    }
}
