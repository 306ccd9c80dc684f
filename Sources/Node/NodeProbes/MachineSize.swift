import Glibc
import LinuxSystem

/// The processors and the memory of this machine.
package enum MachineSize {
    package static var cpus: Int { max(1, sysconf(Int32(_SC_NPROCESSORS_ONLN))) }
    /// In LXC, only /proc/meminfo has the node's own memory: sysconf reports that of the host.
    package static var memoryBytes: Int64 {
        sizes(in: (try? File.readText("/proc/meminfo")) ?? "")["MemTotal"].map { Int64(clamping: $0) }
            ?? Int64(sysconf(Int32(_SC_PHYS_PAGES))) * Int64(sysconf(Int32(_SC_PAGESIZE)))
    }

    /// - Parameter text: lines of /proc/meminfo.
    package static func sizes(in text: String) -> [Substring: UInt64] {
        var sizes: [Substring: UInt64] = [:]
        for line in text.split(separator: "\n") {
            let words = line.split { $0 == " " || $0 == ":" }
            if words.count > 1, let kibibytes = UInt64(words[1]) { sizes[words[0]] = kibibytes << 10 }
        }
        return sizes
    }
}
