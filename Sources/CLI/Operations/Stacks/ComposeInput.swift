package import Compose
import Dockerfile
import FoundationEssentials
import StackClient
package import SwarmClient

/// Compose files that have been read, and all that a loader needs for them.
package struct ComposeInput {
    package var files: [ComposeFile]
    /// If empty, the `.env` next to the first file applies.
    var envFiles: [ComposeFile]
    /// Whether the user has named the env files, so that they override the stored variables.
    var namesEnvFiles = false
    package var stored = StoredVariables()
    /// Returns a new loader for each attempt.
    var loader: () -> ComposeLoader
    /// Appended to the error for a required variable that is not set.
    package var variableAdvice = ""

    package init(
        files: [ComposeFile], envFiles: [ComposeFile], namesEnvFiles: Bool = false,
        stored: StoredVariables = StoredVariables(), loader: @escaping () -> ComposeLoader, variableAdvice: String = ""
    ) {
        self.files = files
        self.envFiles = envFiles
        self.namesEnvFiles = namesEnvFiles
        self.stored = stored
        self.loader = loader
        self.variableAdvice = variableAdvice
    }

    /// Runs `body` without asking the managers for keys.
    ///
    /// - Throws: ``CommandFailure`` with file, line and column.
    package func read<Value>(
        _ keyring: Keyring, _ body: (ComposeLoader, [ComposeFile]) throws(ComposeError) -> Value
    ) throws -> Value {
        try attempt(keyring, body).result.get()
    }

    /// Runs `body` until the managers have been asked for the key of each encrypted file that it meets.
    ///
    /// - Parameter stack: whose key applies; nil for the stack that the files name.
    package func read<Value>(
        _ keyring: Keyring, _ engine: EngineClient, stack: String?,
        _ body: (ComposeLoader, [ComposeFile]) throws(ComposeError) -> Value
    ) async throws -> (value: Value, clearText: ClearText) {
        while true {
            let (result, loader) = attempt(keyring, body)
            guard keyring.hasQuestions else { return (try result.get(), loader.clearText) }
            try await keyring.ask(engine, stack: stack ?? (try? loader.defaultName(for: files))?.name)
        }
    }

    /// The stack's name; nil if the files give no valid one, which loading them reports.
    package func name(given: String?, _ keyring: Keyring, _ engine: EngineClient) async throws -> String? {
        if let given { return given }
        return try await read(keyring, engine, stack: nil) { loader, files throws(ComposeError) -> String? in
            (try? loader.defaultName(for: files))?.name
        }.value
    }

    /// - Returns: the reason why the stored variables could not be read.
    package mutating func addVariables(ofStack name: String?, _ engine: EngineClient) async throws -> CommandFailure? {
        guard let name else { return nil }
        do { stored = try await engine.variables(ofStack: name) } catch let failure as CommandFailure {
            // The loader is about to blame variables that are not set.
            if files.contains(where: { $0.bytes.contains(UInt8(ascii: "$")) }) {
                Console.warning("the stored variables of stack \(name) cannot be read: \(failure.message)")
            }
            return failure
        }
        return nil
    }

    /// Loads the plan, and from then on keeps its decrypted values out of all messages and diffs.
    package func plan(stack: String?, _ keyring: Keyring, _ engine: EngineClient) async throws -> StackPlan {
        let (plan, hidden) = try await engine.plan(of: files) { adapt in
            try await read(keyring, engine, stack: stack) { loader, files throws(ComposeError) in
                var loader = loader
                loader.stack = stack
                adapt(&loader)
                return try loader.load(files)
            }
        }
        HiddenValues.hide(hidden)
        return plan
    }

    private func attempt<Value>(
        _ keyring: Keyring, _ body: (ComposeLoader, [ComposeFile]) throws(ComposeError) -> Value
    ) -> (result: Result<Value, CommandFailure>, loader: ComposeLoader) {
        var loader = self.loader()
        loader.decrypt = { try keyring.decrypt($0) }
        let top: String = loader.checkout ?? FileManager.default.currentDirectoryPath
        loader.note(variableFiles: envFiles.map { UnixPath.joined(top, $0.name) })
        do throws(ComposeError) {
            try loader.addEnvironment(stored: stored, for: files, overriddenBy: namesEnvFiles ? envFiles : [])
            if envFiles.isEmpty {
                try loader.addEnvironment(beside: files.first?.name ?? "")
            } else {
                try loader.addEnvironment(dotEnv: envFiles)
            }
            return (.success(try body(loader, files)), loader)
        } catch {
            let text = loader.clearText.masked(error).description
            let shown = loader.checkout.map { text.replacing($0 + "/", with: "") } ?? text
            return (.failure(CommandFailure(shown + (error.lacksVariable ? variableAdvice : ""))), loader)
        }
    }
}
