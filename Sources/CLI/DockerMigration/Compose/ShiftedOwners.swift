import DockerSchema
import FoundationEssentials
import LinuxSystem
import StackClient
import SwarmClient

/// Finds the folders and volumes in which a stack would see other owners than Docker's containers do.
struct ShiftedOwners {
    /// The IDs above those of ordinary users, for a container whose map cannot be read.
    private static let subordinateIDs: Range<UInt64> = 65_536..<UInt64(UInt32.max)
    /// Monitors bind these, and Docker's own folder. The shifted files in them are those of other containers.
    static let systemFolders: [String] = ["/dev", "/proc", "/run", "/sys", "/var/run"]

    /// The machine's IDs that stand for others in the containers.
    private let users: [Range<UInt64>]
    private let groups: [Range<UInt64>]
    private let containers: [Docker.Container]
    private let dockerFolder: String
    private let shift: OwnerShift

    init(_ all: [Docker.Container], _ shift: OwnerShift, dockerFolder: String) {
        self.dockerFolder = dockerFolder
        self.shift = shift
        containers = all.filter { shift == .rootless || $0.HostConfig.UsernsMode != "host" }
        let process: String? = containers.lazy.compactMap(\.visibleProcess).first
        func ranges(in file: String) -> [Range<UInt64>] {
            let map: String? = process.flatMap { try? String(contentsOfFile: "\($0)/\(file)", encoding: .utf8) }
            return map.map(Self.shiftedRanges) ?? [Self.subordinateIDs]
        }
        users = ranges(in: "uid_map")
        groups = ranges(in: "gid_map")
    }

    /// Leaves out the single ID of the user who runs a rootless daemon. That is root in the container, and root can use
    /// such files in a stack too.
    static func shiftedRanges(ofMap map: String) -> [Range<UInt64>] {
        map.split(separator: "\n").compactMap { line in
            let numbers: [UInt64] = line.split(separator: " ").compactMap { UInt64($0) }
            guard numbers.count == 3, numbers[0] != numbers[1], numbers[0] > 0 || numbers[2] > 1 else { return nil }
            return numbers[1]..<numbers[1] + numbers[2]
        }
    }

    /// Whether the path is in one of the folders, or contains one.
    static func overlaps(_ path: String, _ folders: [String]) -> Bool {
        let names: [Substring] = path.split(separator: "/")
        return folders.map { $0.split(separator: "/") }.contains { names.starts(with: $0) || $0.starts(with: names) }
    }

    /// - Parameter machine: has the containers' volumes.
    func obstacles(_ machine: MigrationCluster.Machine) async throws -> [String] {
        var paths: Set<String> = []
        for mount in containers.flatMap(\.Mounts) {
            if mount.mountType == "bind", !Self.overlaps(mount.Source, Self.systemFolders + [dockerFolder]) {
                paths.insert(mount.Source)
            }
            guard let volume = machine.volume(mount.Name ?? ""), !volume.isOwnFolder else { continue }
            paths.insert(volume.Options?["device"].flatMap { $0.hasPrefix("/") ? $0 : nil } ?? mount.Source)
        }
        let volumes: [String] = Set(containers.flatMap(\.volumes)).filter { machine.volume($0)?.isOwnFolder == true }
            .sorted()
        var obstacles: [String] = shift == .remap ? volumes.map { shift.obstacle("volume \($0)") } : []
        for path in paths.sorted() where try await hasShiftedFile(path) {
            obstacles.append(shift.obstacle(path))
        }
        return obstacles
    }

    private func hasShiftedFile(_ path: String) async throws -> Bool {
        func conditions(_ option: String, _ ranges: [Range<UInt64>]) -> [[String]] {
            ranges.map { ["!", option, "-\($0.lowerBound)", option, "-\($0.upperBound)"] }
        }
        let any: [String] = Array((conditions("-uid", users) + conditions("-gid", groups)).joined(separator: ["-o"]))
        guard !any.isEmpty else { return false }
        // Sockets, such as Docker's own, are created anew.
        let command: [String] =
            ["find", "-H", path, "-xdev", "!", "-type", "s", "("] + any + [")", "-printf", "shifted", "-quit"]
        return try await OwnThread.run("owners") { try Tool.capture(command).output }.hasSuffix("shifted")
    }
}

/// The way in which a daemon shifts the owners of its containers' files.
enum OwnerShift {
    /// `userns-remap`. The daemon's archives have the shifted owners, so no copy of a volume has the right ones.
    case remap
    /// The daemon sees the same owners as its containers, and so do its archives.
    case rootless

    init?(_ info: Docker.Info) {
        if info.SecurityOptions.contains("name=rootless") {
            self = .rootless
        } else if info.SecurityOptions.contains("name=userns") {
            self = .remap
        } else {
            return nil
        }
    }

    func obstacle(_ data: String, inSwarm: Bool = false) -> String {
        let remedy: String =
            switch self {
            case .rootless:
                "Stop its containers, copy it into a named volume with `cp -a`, and start them on that first"
            case .remap where inSwarm: "Move its service by hand, and correct the owners with `chown`"
            case .remap:
                "Stop its containers, give its files the owners that they see with `chown`, set `userns_mode: host` "
                    + "for their services, and run `docker compose up -d` first"
            }
        return "\(data) has owners that Docker's user namespace has shifted, so a stack could not use it. \(remedy)"
    }
}
