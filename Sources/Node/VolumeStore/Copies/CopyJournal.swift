package import ClusterMessages
package import ClusterModel
import LinuxSystem
package import Primitives
package import TreeSync

/// The changes for a consistent copy, which must go from one moment of its source to the next or stay as it is.
///
/// A round's passes are stored as the files `1`, `2`, … and applied only after the file `commit` is durable. Each is
/// deleted once it is applied, and can be applied again after a crash.
package struct CopyJournal: Sendable {
    /// The complete copy of an earlier transfer, from which the first round starts.
    package struct Base: StructMessage, Hashable, Sendable {
        package var transfer: TransferID
        package var original: CopyStart.Volume

        package init(transfer: TransferID, original: CopyStart.Volume) {
            self.transfer = transfer
            self.original = original
        }

        package static let blank = Base(transfer: TransferID(value: 0), original: .blank)

        package mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
            try coder.field(1, "transfer", &transfer)
            try coder.field(2, "original", &original)
        }
    }

    private struct Commit: StructMessage {
        var volumes: [String]
        var copy: VolumeCopy
        var bases: [Base] = []

        static let blank = Commit(volumes: [], copy: .blank)

        mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
            try coder.list(1, "volumes", &volumes)
            try coder.field(2, "copy", &copy)
            try coder.list(3, "bases", &bases)
        }
    }

    private let volumes: NodeVolumes
    private let folder: String
    private var commitFile: String { "\(folder)/commit" }

    package init(of transfer: TransferID, in volumes: NodeVolumes) {
        self.volumes = volumes
        folder = "\(volumes.folders.path)/.journal-\(transfer)"
    }

    /// Whether the copy is between two moments.
    package var isApplying: Bool { File.exists(commitFile) }

    package func file(ofPass number: Int) throws -> BatchFile {
        try File.createFolders(folder, mode: 0o700)
        return try BatchFile(creating: "\(folder)/\(number)")
    }

    /// Applies the stored passes, which must be durable.
    package func commit(_ copy: VolumeCopy, of names: [String], bases: [Base]) async throws {
        try File.createFolders(folder, mode: 0o700)
        // A disk that fills up while the passes are applied would leave the copy between two moments.
        let bytes = try TreeSurvey(of: [folder]).bytes
        try await volumes.makeRoom(forBytes: bytes)
        let room = try DiskRoom(at: folder).usableBytes
        guard bytes <= room else {
            try discard()
            throw Failure(
                .resourceExhausted,
                "its disk has room for \(room >> 20) MiB, and the latest changes may need \(bytes >> 20) MiB: free some "
                    + "space there (\(Remedy.showDiskUsage))")
        }
        try File.synchronizeFolder(of: folder)
        try VolumeMarker.write(Commit(volumes: names, copy: copy, bases: bases), to: commitFile)
        try await recover()
    }

    package func hasCopies(_ names: [String], of transfer: TransferID, bases: [Base]) -> Bool {
        names.allSatisfy { name in
            let present = volumes.catalog.copy(of: name)?.transfer
            return present == transfer || bases.contains { $0.original.name == name && $0.transfer == present }
        }
    }

    /// Completes a committed round, or discards one that is not. Cancellation does not interrupt it.
    package func recover() async throws {
        guard File.isDirectory(folder) else { return }
        if let commit: Commit = try VolumeMarker.read(commitFile),
            hasCopies(commit.volumes, of: commit.copy.transfer, bases: commit.bases)
        {
            for base in commit.bases { try await volumes.adopt(base, as: commit.copy) }
            let roots = commit.volumes.map(volumes.folders.data)
            for number in try File.names(in: folder).compactMap({ Int($0) }).sorted() {
                let path = "\(folder)/\(number)"
                try await OwnThread.run("volume-copy") {
                    let receiver = TreeReceiver(roots: roots)
                    try BatchFile.read(path) { try receiver.apply($0) }
                    try receiver.endPass()
                    try File.remove(path)
                    try File.synchronizeFolder(of: path)
                }
            }
            try await volumes.countRound(commit.copy, of: commit.volumes)
            try await volumes.note(commit.copy, of: commit.volumes)
        }
        try discard()
    }

    /// The commit goes first and durably: the next round's passes must not appear to be committed.
    package func discard() throws {
        guard File.isDirectory(folder) else { return }
        try File.remove(commitFile)
        try File.synchronizeFolder(of: commitFile)
        try File.removeTree(folder)
    }
}
