import DockerSchema
import SwarmClient

extension DetachKeys {
    /// The default of `--detach-keys`.
    static let standard = "ctrl-p,ctrl-q"

    init(option text: String) throws(CommandFailure) {
        do throws(UnknownKey) {
            try self.init(text)
        } catch {
            throw CommandFailure(
                "--detach-keys \"\(text)\": \"\(error.text)\" is neither a letter nor a combination such as ctrl-p")
        }
    }
}
