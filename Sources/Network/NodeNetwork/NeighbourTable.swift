import LinuxSystem

/// Sizes of the kernel's neighbour tables (arp(7)), which all network namespaces share. Each container has an entry for
/// its gateway and for each address that it contacts in its networks.
enum NeighbourTable {
    /// Minimum values by sysctl name (ip-sysctl.rst). Below the first threshold no entry is dropped, and above the
    /// second all that were idle for 5 s. At the third, by default 1,024, the table is full and connections fail.
    static let least = ["gc_thresh1": 8_192, "gc_thresh2": 49_152, "gc_thresh3": 65_536]

    /// Raises the settings that are lower. Errors are ignored: a namespace may lack them, and a container may not
    /// change them.
    ///
    /// - Parameter settings: the directory of the kernel's network sysctls.
    static func raise(in settings: String = "/proc/sys/net") {
        for family in ["ipv4", "ipv6"] {
            for (name, entries) in least {
                let path = "\(settings)/\(family)/neigh/default/\(name)"
                let present = (try? File.readText(path))?.split(whereSeparator: \.isWhitespace).first.flatMap {
                    Int($0)
                }
                if let present, present < entries { try? File.writeValue(path, "\(entries)") }
            }
        }
    }
}
