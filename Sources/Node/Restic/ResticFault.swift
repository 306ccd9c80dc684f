import ClusterModel
import DockerSchema
import Primitives

/// What restic runs for, which decides the remedy of a failure.
public enum ResticOccasion: Sendable {
    case usual
    case newKit
    /// The machine is in no cluster yet.
    case recovery
}

extension Restic {
    func failure(_ outcome: ResticProcess.Outcome) -> Failure {
        ResticFault.failure(outcome, of: repository, on: occasion)
    }
}

/// Turns a failed run of restic into a message. Version 0.14 has one exit code for all errors, so their texts decide.
enum ResticFault {
    /// Newer versions retry this error of S3 for a quarter of an hour. `restic init` creates the bucket.
    static let missingBucket = "The specified bucket does not exist"
    /// The storages' words for a missing file, and for a refused request, in lower case.
    static let absences = [
        "does not exist", "doesn't exist", "no such file", "object not found", "404 not found", ": 404: ",
    ]
    private static let denials = [
        "permission denied", "access denied", "unauthorized", "forbidden", "signature we calculated",
        "access key id you provided", " 401: ", " 403: ", "statuscode=403",
    ]
    private static let protections = ["not permitted", "not allowed", "worm protected"]

    /// The first deletion that the storage has refused, unlike one that has failed for a passing reason.
    static func refusedDeletion(in errors: String) -> String? {
        // Azure's answer takes several lines.
        let refused = errors.split(separator: "Remove(<", omittingEmptySubsequences: false).dropFirst().first { part in
            let text = part.lowercased()
            return (denials + protections).contains { text.contains($0) }
        }
        return refused.map {
            "Remove(<"
                + String($0.prefix { !$0.isNewline }).replacing(/returned error, retrying after [^:]*/, with: "failed")
        }
    }

    /// - Returns: `notFound` if the location has no repository, `unauthenticated` for a wrong password, `conflict` if
    ///   the repository is locked, `dataLoss` if it has corrupt data.
    static func failure(
        _ outcome: ResticProcess.Outcome, of repository: BackupRepository, on occasion: ResticOccasion = .usual
    ) -> Failure {
        let name = repository.name
        let text = outcome.errors.lowercased()
        func has(_ phrases: String...) -> Bool { phrases.contains { text.contains($0) } }
        let quote = quote(outcome.errors, of: repository)
        let detail = quote.isEmpty ? "" : " (\(quote))"
        let addAgain =
            occasion == .newKit ? "run \(Remedy.createKit) again with" : "run \(Remedy.addRepository(name)) with"
        if has("no space left", "quota exceeded", "insufficient storage", "ssh_fx_no_space") {
            return Failure(
                .resourceExhausted, "a disk is full, of the repository \(name) or of the node: make room\(detail)")
        }
        if outcome.errors.contains(missingBucket) || has("bucket not found") {
            return Failure(.notFound, "there is no repository at \(name): its bucket does not exist")
        }
        if let damage = ResticDamage(outcome.errors) {
            return Failure(
                damage.isCorruption ? .dataLoss : .unavailable,
                "the repository \(name) has \(damage.isCorruption ? "damaged" : "missing") data "
                    + "(\(masked(damage.line, of: repository)))"
                    + (occasion == .recovery
                        ? "" : ": \(Remedy.checkRepository) examines it, and other backups may be intact"))
        }
        if let limit = outcome.stalledFor {
            return Failure(
                .deadlineExceeded,
                "the repository \(name) made no progress for \(limit.inWords): check its server and the network\(detail)"
            )
        }
        if has("wrong password or no key found") {
            return Failure(
                .unauthenticated,
                "wrong password for the repository \(name): \(addAgain) the right one in RESTIC_PASSWORD")
        }
        if has("already locked") {
            return Failure(.conflict, "the repository \(name) is locked by another restic: try again later\(detail)")
        }
        if has("host key verification failed") {
            return Failure(
                .permissionDenied, "the host key of \(name) is unknown or has changed: \(addAgain) --known-hosts")
        }
        if denials.contains(where: { has($0) }) {
            return Failure(
                .permissionDenied, "the repository \(name) refuses access: \(addAgain) valid credentials\(detail)")
        }
        if has("unable to open config file"), absences.contains(where: { has($0) }) {
            return Failure(
                .notFound, "there is no repository at \(name): check the location, and that a shared folder is mounted")
        }
        if has("dial tcp", "connection re", "timed out", "service unavailable", "bad gateway", "could not resolve") {
            return Failure(
                .unavailable, "cannot reach the repository \(name): check its server and the network\(detail)")
        }
        // restic may exit before it has passed on the reason that ssh gives.
        if has("unable to start the sftp session") {
            return Failure(
                .unavailable,
                "ssh cannot log in to \(name): check that its server runs, its host key (--known-hosts), and the key "
                    + "for the login (--identity)")
        }
        return Failure(.internal, "restic failed on the repository \(name) with exit code \(outcome.exitCode)\(detail)")
    }

    /// Begins a line about one of a volume's files.
    static let filePrefix = "the file "

    private struct Line: Decodable {
        struct Cause: Decodable { var message: String? }
        var error: Cause?
        var message, item: String?
    }

    /// The error output in plain words. Newer versions write JSON.
    static func lines(of errors: String) -> [String] {
        errors.split(whereSeparator: \.isNewline).flatMap { text -> [String] in
            guard text.hasPrefix("{"), let line = try? DockerJSON.decode(Line.self, answer: Array(text.utf8)) else {
                return [String(text).replacing("ignoring error for /\(Restic.dataFolder)/", with: filePrefix)]
            }
            let message = line.message ?? line.error?.message ?? "cannot be read"
            guard let item = line.item, !item.isEmpty else { return message.split(separator: "\n").map(String.init) }
            let path = item.firstRange(of: Restic.dataFolder + "/").map { item[$0.upperBound...] } ?? item[...]
            return ["\(filePrefix)\(path): \(message)"]
        }
    }

    /// The line that best explains the failure, without secrets and control characters.
    static func quote(_ errors: String, of repository: BackupRepository) -> String {
        let lines = lines(of: errors).filter {
            !$0.contains("context canceled") && !$0.contains("signal interrupt")
        }
        let marks = [
            "subprocess ssh", "already locked", filePrefix, "Fatal", "retrying", "rror", "could not load", "env:",
            "setpriv:", "Remove(<",
        ]
        let marked = marks.lazy.compactMap { mark in lines.last { $0.contains(mark) } }.first
        return masked(marked ?? "", of: repository)
    }

    static func masked(_ text: String, of repository: BackupRepository) -> String {
        var line = text.replacing("Fatal: ", with: "")
        line = line.replacing(repository.location, with: repository.name)
        for secret in secrets(of: repository) where secret.utf8.count >= ResticLimits.maskedBytes {
            line = line.replacing(secret, with: "***")
        }
        line = line.replacing(/[0-9a-f]{64}/) { $0.output.prefix(ResticLimits.shortIDCharacters) }
        line.unicodeScalars.removeAll { $0.properties.generalCategory == .control }
        return line.cut(to: ResticLimits.quotedBytes)
    }

    private static func secrets(of repository: BackupRepository) -> [String] {
        let words = ["KEY", "SECRET", "TOKEN", "PASSWORD", "SAS"]
        let values = repository.environment.filter { name, _ in words.contains { name.contains($0) } }.values
        // A URL's password begins where the location first differs from its name.
        let shared = zip(repository.location, repository.name).prefix { $0 == $1 }.count
        let inURL = repository.location.dropFirst(shared + 1).prefix { $0 != "@" }
        return ([repository.password, String(inURL)] + values).sorted { $0.count > $1.count }
    }
}
