import ClusterModel
package import DockerSchema
import Primitives
package import SwarmClient

extension KitFile {
    private static let largestBytes = 1 << 20

    package init(path: String) throws {
        do {
            try self.init(text: String(decoding: try InputFile.bytes(path, limit: Self.largestBytes), as: UTF8.self))
        } catch { throw CommandFailure("cannot read \(path): \(error)") }
    }
}

extension KitFile {
    package func standalone(_ repository: Docker.RepositoryCreate) -> Docker.RepositoryCreate {
        Logins?[BackupRepository.name(of: repository.Location)] ?? repository
    }

    /// Warns of root's key in the file, and of all that a new machine needs besides the file.
    package func warnOfLogins(to output: CommandOutput) {
        for name in rootLogins {
            output.warning(
                "the kit holds the private SSH key with which the manager's root logs in to \(name). To keep that key out "
                    + "of it, run `swarmctl kit create` with --identity and a key for the backups alone")
        }
        for repository in [Repository, StateRepository].compactMap({ $0 }).map(standalone) {
            let start = "the kit alone does not open \(BackupRepository.name(of: repository.Location)) on a new machine"
            if StorageBackend(location: repository.Location) == .sftp,
                [repository.SSHKey, repository.KnownHosts].contains(where: { $0?.isEmpty != false })
            {
                output.warning(
                    "\(start), as it lacks the SSH login: run `swarmctl kit create` again, with --identity and --known-hosts"
                )
            } else if let path = repository.Env?["GOOGLE_APPLICATION_CREDENTIALS"] {
                output.warning("\(start): keep a copy of \(path) with it")
            } else if repository.MachineRole == true {
                output.warning("\(start) without the cloud role: `restore --kit` then needs credentials in --env-file")
            }
        }
    }
}
