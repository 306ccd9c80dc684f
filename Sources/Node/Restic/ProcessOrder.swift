import Glibc
import LinuxSystem
import Primitives

/// The ids and ages of this machine's processes. The kernel counts ids up, so they tell when an id was given out.
struct ProcessOrder {
    var lastID: Int32
    var ages: [Int32: Duration]

    /// Whether a process with this id can have started here shortly before that time. False once ids have wrapped around.
    func admits(_ pid: Int32, startedAgo age: Duration) -> Bool {
        pid <= lastID
            && ages.allSatisfy { other, otherAge in
                other < pid ? otherAge >= age : other > pid && otherAge <= age + ResticLimits.startToLock
            }
    }
}

extension ProcessOrder {
    static func read() -> ProcessOrder? {
        func words(_ path: String) -> [Substring] {
            ((try? File.readText(path)) ?? "").split(whereSeparator: \.isWhitespace)
        }
        guard let last = words("/proc/loadavg").last.flatMap({ Int32($0) }), let names = try? File.names(in: "/proc")
        else { return nil }
        let processes = names.compactMap { Int32($0) }.compactMap { try? ProcessIdentity(ofProcess: $0) }
        guard let uptime = words("/proc/uptime").first.flatMap({ Double($0) }) else { return nil }
        let ticks = Double(sysconf(Int32(_SC_CLK_TCK)))
        var order = ProcessOrder(lastID: last, ages: [:])
        for process in processes { order.ages[process.pid] = .seconds(uptime - Double(process.startTime) / ticks) }
        return order
    }
}
