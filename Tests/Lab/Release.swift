import Foundation

/// The programs of an earlier commit, which `make old-releases` has built or which a cache beside the checkout has.
struct Release: Sendable, CustomStringConvertible {
    private static let folders = [".build/release-archives", "../shared/released"]

    /// The listed releases whose programs are there.
    static let all: [Release] = {
        guard let list = FileManager.default.contents(atPath: "Tests/releases.txt") else {
            fatalError("cannot read Tests/releases.txt: run the tests in the project's folder")
        }
        var found: [Release] = []
        for line in String(decoding: list, as: UTF8.self).split(separator: "\n") where !line.hasPrefix("#") {
            let commit = String(line.split(separator: " ")[1])
            let archives = folders.map { "\($0)/\(commit)/programs.tar.xz" }
            if let archive = archives.first(where: { FileManager.default.fileExists(atPath: $0) }) {
                found.append(Release(commit: commit, archive: archive))
            }
        }
        return found
    }()

    /// The releases 0.1.0 and 0.2.0, and all later ones. Separate suites upgrade them, so that they run in parallel.
    static let early: [Release] = all.filter { earlyCommits.contains($0.commit) }
    static let recent: [Release] = all.filter { !earlyCommits.contains($0.commit) }
    private static let earlyCommits: Set<String> = ["5b6f965", "7753f6d1"]

    let commit: String
    let archive: String
    var description: String { commit }

    /// Copies the current programs, which a node treats as a different build. The copy stands in for releases not
    /// stored yet.
    static func copyOfToday() throws -> String {
        let folder = "\(FileManager.default.currentDirectoryPath)/.build/released/today"
        try? FileManager.default.removeItem(atPath: folder)
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        for program in ["swarmd", "swarmctl", "container-init"] {
            try FileManager.default.copyItem(atPath: "\(Lab.programs)/\(program)", toPath: "\(folder)/\(program)")
        }
        return folder
    }

    /// Unpacks the release, and returns the directory with `swarmd`, `swarmctl` and `container-init`.
    func unpack() throws -> String {
        let folder = "\(FileManager.default.currentDirectoryPath)/.build/released/\(commit)"
        if FileManager.default.fileExists(atPath: folder) { return folder }
        // Rename the directory once it is complete, since another suite may unpack concurrently.
        let part = "\(folder).\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: part, withIntermediateDirectories: true)
        let result = try Command.run(["tar", "-xJf", archive, "-C", part])
        guard result.status == 0 else { throw LabError("cannot unpack \(commit): \(result.errors)") }
        if rename(part, folder) != 0 {
            guard FileManager.default.fileExists(atPath: folder) else { throw LabError("cannot rename \(part)") }
            try FileManager.default.removeItem(atPath: part)
        }
        return folder
    }
}
