import Age
import Compose
import DockerSchema
import Dockerfile
import SOPS
import SourceSchema
import StackClient
import SwarmClient
import Synchronization

/// Decides which files of SOPS are decrypted, and finds their data keys.
///
/// The loader cannot wait for the managers. A file whose key they may have stays encrypted and is noted; after
/// ``ask(_:stack:)`` the files are loaded again.
package final class Keyring: Sendable {
    package enum Policy {
        /// Nothing is decrypted: `stack config`.
        case none
        /// A file that no key opens is used encrypted, for its container to decrypt.
        case optional
        /// A file that no key opens is an error.
        case required
    }

    private typealias Recipients = [SOPSFile.Recipient]

    private struct State {
        var answers: [Recipients: UnwrapAnswer] = [:]
        var questions: Set<Recipients> = []
        /// Read once, because their file may be a pipe.
        var ownKeys: [AgeKey]?
        /// Set if the file of `SOPS_AGE_KEY_FILE` cannot be read.
        var keyFileFault: String?
    }

    private let policy: Policy
    private let isPreview: Bool
    private let environment: [String: String]
    private let state = Mutex(State())

    /// - Parameter environment: names the user's own keys, as for `sops`.
    package init(_ policy: Policy, environment: [String: String] = [:], isPreview: Bool = false) {
        self.policy = policy
        self.environment = environment
        self.isPreview = isPreview
    }

    var hasQuestions: Bool { state.withLock { !$0.questions.isEmpty } }

    func decrypt(_ offer: OfferedFile) throws -> Decryption {
        func unopened(_ reason: String) throws -> Decryption {
            guard policy == .none || policy == .optional && !offer.isAsked else { throw CommandFailure(reason) }
            return .kept(reason: reason)
        }
        let parsed: SOPSFile?
        do { parsed = try SOPSFile(offer.file.bytes, name: offer.file.name) } catch {
            return try unopened(error.description)
        }
        guard let file = parsed else { return .plain }
        if policy == .none { return try unopened("only a deployment and --decrypt open it") }
        guard !file.recipients.isEmpty else { return try unopened("no single age key opens it") }
        let own = try ownDataKey(of: file)
        // A container that decrypts its secret itself often gets the deploying user's key for that.
        if let own, offer.isVariables || offer.isAsked {
            return .opened(try file.decrypted(by: own, asVariables: offer.isVariables))
        }
        let known = state.withLock { state -> UnwrapAnswer? in
            if state.answers[file.recipients] == nil { state.questions.insert(file.recipients) }
            return state.answers[file.recipients]
        }
        guard let answer = known else { return .kept(reason: "the managers were not asked for its key") }
        if let key = answer.DataKey.flatMap({ DockerJSON.bytes(base64: $0) }) {
            return .opened(try file.decrypted(by: key, asVariables: offer.isVariables))
        }
        return try unopened(advice(for: offer, recipient: answer.Recipient, hasOwnKey: own != nil))
    }

    /// Has the managers unwrap the data keys that ``decrypt(_:)`` has missed.
    ///
    /// - Parameter stack: nil if the stack has no name, and thus no key.
    func ask(_ engine: EngineClient, stack: String?) async throws {
        let (questions, answered) = state.withLock { state in
            defer { state.questions = [] }
            return (state.questions, state.answers.count)
        }
        guard questions.count + answered <= CommandLimits.encryptedFiles else {
            throw CommandFailure("the stack has more than the limit of \(CommandLimits.encryptedFiles) encrypted files")
        }
        for recipients in questions {
            var answer = UnwrapAnswer()
            if let stack {
                let request = UnwrapRequest(
                    WrappedKeys: Dictionary(recipients.map { ($0.name, $0.wrappedKey) }) { first, _ in first })
                answer = try await engine.post(["stacks", stack, "key", "unwrap"], [], request)
            }
            state.withLock { [answer] in $0.answers[recipients] = answer }
        }
    }

    private func advice(for offer: OfferedFile, recipient: String?, hasOwnKey: Bool) -> String {
        if hasOwnKey {
            return "write x-sops: true to decrypt it with your key, or x-sops: false if its container decrypts it"
        }
        if let fault = state.withLock({ $0.keyFileFault }) { return fault }
        let command = "`swarmctl stack key\(isPreview ? " --previews" : "")`"
        let key = recipient.map { "the key \($0)" } ?? "the key that \(command) prints"
        if isPreview {
            let name = Keyring.previewPath(of: offer.file.name)
            return "previews cannot open production's files: add \(name), encrypted for \(key)"
        }
        let others = policy == .optional ? ", set SOPS_AGE_KEY_FILE" : ""
        return "it is not encrypted for this stack: add \(key) to its recipients\(others), or write x-sops: false if "
            + "its container decrypts it"
    }

    private func ownDataKey(of file: SOPSFile) throws -> [UInt8]? {
        let keys = state.withLock { $0.ownKeys } ?? readOwnKeys()
        state.withLock { $0.ownKeys = keys }
        for key in keys {
            guard let recipient = file.recipients.first(where: { $0.name == key.recipient }) else { continue }
            do { return try WrappedKey(armored: recipient.wrappedKey).unwrapped(by: key) } catch {
                throw CommandFailure("its data key for \(key.recipient) cannot be opened: \(error)")
            }
        }
        return nil
    }

    /// A file that cannot be read has no keys: the variable may name a path in a container.
    private func readOwnKeys() -> [AgeKey] {
        let settings = environment["XDG_CONFIG_HOME"] ?? environment["HOME"].map { $0 + "/.config" }
        let named = environment["SOPS_AGE_KEY_FILE"]
        var files: [[UInt8]] = []
        for path in [named, settings.map { $0 + "/sops/age/keys.txt" }].compactMap({ $0 }) where !path.isEmpty {
            do { files.append(try InputFile.bytes(path, limit: ComposeLoader.fileBytes)) } catch {
                guard path == named else { continue }
                let fault = "it is not encrypted for this stack, and SOPS_AGE_KEY_FILE \(path) cannot be read: \(error)"
                state.withLock { $0.keyFileFault = fault }
            }
        }
        let texts = [environment["SOPS_AGE_KEY"] ?? ""] + files.map { String(decoding: $0, as: UTF8.self) }
        return texts.flatMap { AgeKey.all(in: $0) }
    }
}

extension Keyring {
    /// `preview.env` for `.env`, and `keys/preview.db.yaml` for `keys/db.yaml`: SOPS takes the format from the ending.
    package static func previewPath(of path: String) -> String {
        let start = path.lastIndex(of: "/").map { path.index(after: $0) } ?? path.startIndex
        let name = path[start...]
        return "\(path[..<start])preview\(name.hasPrefix(".") ? "" : ".")\(name)"
    }
}
